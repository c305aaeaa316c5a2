//go:build synctests

package operations

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestWALDirIsListed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := twoDiskSite(t, 3)
		s.Stop(3)
		s.Brokers[2].SeparateWAL(false)
		s.Start(3)
		s.Healthy()

		b := s.Brokers[0]
		dir := regexp.QuoteMeta(b.WALDir())
		bubble.SetWALDisk(b, 4e9, 1e9)
		s.Await(`broker 1 has its write-ahead log in `+dir+`: size [1-9].*, free 3\.0 GB, capacity 4\.0 GB`, "cluster log-dirs")
		s.Responds(b.HTTP(), "/metrics", http.StatusOK, `sluice_volume_size_bytes{volume="wal"} 4e+09`)
		s.Responds(b.HTTP(), "/api/v1/cluster/log-dirs", http.StatusOK, b.WALDir())
		s.Responds(b.HTTP(), "/brokers", http.StatusOK, "write-ahead log")

		// Programs still get one row for each broker.
		if table := s.Try("cluster log-dirs").Stdout; strings.Count(table, "\n") != 4 {
			t.Errorf("want a header and three rows:\n%s", table)
		}
		rows := s.Expect(0, `"wal":\{"path":"`+dir+`","size_bytes":[1-9]\d*,"total_bytes":4000000000,`, "cluster log-dirs -o jsonl")
		if strings.Count(rows, `"broker"`) != 3 || strings.Count(rows, `"wal"`) != 2 {
			t.Errorf("want three rows, and two of them with a write-ahead log:\n%s", rows)
		}
		if names := s.Sluice("cluster log-dirs -o name"); strings.Contains(names, b.WALDir()) {
			t.Errorf("the names include the write-ahead log:\n%s", names)
		}
	})
}
