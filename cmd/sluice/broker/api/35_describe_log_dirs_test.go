package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestDescribeLogDirs gives the sizes of the replicas here, all of them or those asked for, once each.
func TestDescribeLogDirs(t *testing.T) {
	r := newRig(t, rigOptions{})
	topic := r.create("t", 2)
	r.create("u", 1)
	r.fill(topic, 1, 3, 100)
	c := r.dial()
	eachVersion(t, kmsg.DescribeLogDirs, func(t *testing.T, v int16) {
		size := topic.Partitions[1].Size()
		all := fmt.Sprintf("t-0:0 t-1:%d u-0:0 ", size)
		for want, topics := range map[string][]kmsg.DescribeLogDirsRequestTopic{
			all: nil, "": {},
			fmt.Sprintf("t-1:%d ", size): {{Topic: "t", Partitions: []int32{1, 1, 7, -1}}, {Topic: "t", Partitions: []int32{1}}, {Topic: "x", Partitions: []int32{0}}},
		} {
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.Topics = topics
			resp := ask[*kmsg.DescribeLogDirsResponse](c, req, v)
			if len(resp.Dirs) != 1 || resp.Dirs[0].Dir != "/data" || resp.ErrorCode != 0 || resp.Dirs[0].ErrorCode != 0 {
				t.Fatalf("got %+v", resp)
			}
			if d := resp.Dirs[0]; v >= 4 && (d.UsableBytes <= 0 || d.TotalBytes < d.UsableBytes) {
				t.Errorf("%d of %d bytes", d.UsableBytes, d.TotalBytes)
			}
			got := ""
			for _, rt := range resp.Dirs[0].Topics {
				for _, p := range rt.Partitions {
					got += fmt.Sprintf("%s-%d:%d ", rt.Topic, p.Partition, p.Size)
				}
			}
			if got != want || size < 300 {
				t.Errorf("sizes %s, want %s", got, want)
			}
		}
	})
}
