//go:build synctests

package operations

import (
	"net/http"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestFillingDiskIsAWarningUntilWritesFail(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 3)
		b := s.Brokers[0]
		bubble.SetDisk(b, 20e9, 19e9)
		cleared := s.Problem("disk_filling")
		s.Expect(0, "warning: the disk of node 1 can take less than 2.0 GB more", "cluster health")
		s.Await(`records are rejected \(9\d\d\.\d MB left\)`, "cluster health")
		s.Healthy()
		s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
		s.Responds(b.HTTP(), "/metrics", http.StatusOK, `sluice_volume_size_bytes{volume="data"} 2e+10`)
		s.Produce("t", 20, 30)

		bubble.SetDisk(b, 20e9, 20e9-16<<20)
		freed := s.Problem("disk_full")
		cleared()
		s.Responds(b.HTTP(), "/metrics", http.StatusOK, `sluice_volume_headroom_bytes{volume="data"} 0`+"\n")

		bubble.SetDisk(b, 20e9, 19e9)
		freed()
		cleared = s.Problem("disk_filling")
		bubble.SetDisk(b, 40e9, 19e9)
		cleared()
	})
}

// Both disks of a bubble are directories of one real file system, as after a forgotten mount.
func TestWALDirWithoutAVolumeIsAWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 1)
		b := s.Brokers[0]
		cleared := s.Problem("wal_volume_shared")
		s.Expect(0, "not on a volume of its own", "cluster health")
		s.offline(true, "not on a volume of its own", "config", "lint", "--data", b.DataDir(), "--override", "sluice.wal.dir="+b.WALDir())

		s.Stop(1)
		b.SeparateWAL(false)
		s.Start(1)
		cleared()
	})
}
