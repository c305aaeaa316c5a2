// Package alerts tests the Prometheus rules of cmd/sluice/packaging/chart/monitoring with promtool. One fault must raise
// one alert, and none may raise no alert.
//
// testdata/*.scrapes has the scrapes of three real brokers during a fault. testdata/*.yaml has series that are written
// for one case. To record again, which takes four minutes and needs root, /dev/fuse and loop devices:
//
//	go test ./compat/suites/alerts -run TestRecordedFaults -parallel 8 -record
package alerts
