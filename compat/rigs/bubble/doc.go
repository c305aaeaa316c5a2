// Package bubble runs a test with whole brokers, clients and commands inside testing/synctest. The test uses packages site,
// cluster and process as it would with the binary.
//
//	func TestFailover(t *testing.T) {
//		bubble.Test(t, func(t *testing.T) {
//			s := site.Start(t, 3)
//			s.Leader("t").Kill()
//		})
//	}
//
// Brokers run "sluice serve" through cli.Surroundings. Their network is package memnet. Their files are real, so that tests,
// offline commands and a file:// bucket use them directly, but the data directory is never synced.
//
// Faults: Broker.Kill; Broker.Signal with SIGSTOP and SIGCONT; KillAtSync; PowerOff; Cut; SetDisk; SlowSyncs; SlowProbe; LimitDisk;
// SlowSyncFS; UseVolume; SetClock; StallUploads; Site.Corrupt; site.Store. After Broker.SeparateWAL: PowerOffDisks; SetWALDisk; FailWALDisk.
// SetDistances and Layouts place brokers and clients apart. RecordStores keeps every change of a bucket.
//
// Package isolate lists what a test in a bubble must not do.
//
// Goroutines: one for each broker or command. That of a killed one can reach nothing, and ends in the background.
package bubble
