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
// Faults: Broker.Kill; Broker.Signal with SIGSTOP and SIGCONT; PowerOff; Cut; SetDisk; Site.Corrupt; site.Store.
//
// The clock starts at the real time, and advances only while every goroutine waits for a channel, a condition or a timer. So:
//   - A test must not use a real socket. Waiting for a subprocess stops the clock, so the subprocess must end by itself.
//   - A loop must sleep or use the network.
//   - No goroutine may wait for a mutex whose holder waits for the clock. franz-go needs the build tag synctests for that.
//   - t.Run and t.Parallel are not available inside. Call Test in each subtest.
//
// Each bubble has a process of its own, because the memory budget and pooled codecs are process-wide. A panic or a stopped
// clock therefore fails only one test. Without the build tag, or with SLUICE_ON_BINARY=1, Test runs its body on the binary.
//
// Goroutines: one for each broker or command. That of a killed one can reach nothing, and ends in the background.
package bubble
