package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAlterReplicaLogDirs: replicas are in the one directory there is, and go to no other.
func TestAlterReplicaLogDirs(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	c := r.dial()
	eachVersion(t, kmsg.AlterReplicaLogDirs, func(t *testing.T, v int16) {
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		for _, dir := range []string{"/data", "/other"} {
			d := kmsg.NewAlterReplicaLogDirsRequestDir()
			d.Dir = dir
			for _, name := range []string{"t", "u"} {
				d.Topics = append(d.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: name, Partitions: []int32{0, 1}})
			}
			req.Dirs = append(req.Dirs, d)
		}
		resp := ask[*kmsg.AlterReplicaLogDirsResponse](c, req, v)
		want := []*kerr.Error{nil, kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition,
			kerr.LogDirNotFound, kerr.LogDirNotFound, kerr.LogDirNotFound, kerr.LogDirNotFound}
		for _, rt := range resp.Topics {
			for _, p := range rt.Partitions {
				wantCode(t, rt.Topic, p.ErrorCode, want[0])
				want = want[1:]
			}
		}
		if len(want) != 0 {
			t.Errorf("%d partitions are not answered", len(want))
		}
	})
}
