package backup

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestGoldenMethod(t *testing.T) {
	if method.ID != 0x630 || method.StreamLimit == 0 {
		t.Errorf("the id or the kind of method %#x has changed", method.ID)
	}
	hosttest.Golden(t, method.Request, peerRequest{Operation: writePositions, Image: 7, Groups: []byte{1}},
		`{"operation":"write-positions","image":7,"groups":"AQ=="}`)
	hosttest.Golden(t, method.Response, peerResponse{
		Shards: []int32{1}, Groups: []byte{1}, Epoch: 2, Defaults: map[string]string{"a": "b"}, Unseeded: 3, Problem: "p", Blocked: true,
	}, `{"shards":[1],"groups":"AQ==","epoch":2,"defaults":{"a":"b"},"unseeded":3,"problem":"p","blocked":true}`)

	const encoded = `[{"id":{"Topic":[9,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"Partition":1},"start":2,"safe":3,"end":4}]`
	all := []progress{{ID: kafkaproto.PartitionID{Topic: kafkaproto.TopicID{9}, Partition: 1}, Start: 2, Safe: 3, End: 4}}
	hosttest.Golden(t, method.Request, peerRequest{Operation: releaseStarts, Starts: all}, `{"operation":"release-starts","image":0,"starts":`+encoded+`}`)
	hosttest.Golden(t, method.Response, peerResponse{Progress: all}, `{"progress":`+encoded+`}`)
	hosttest.Golden(t, method.Response, peerResponse{Progress: []progress{{ID: all[0].ID, Start: 2, Safe: 3, End: 4, First: 1}}},
		`{"progress":`+encoded[:len(encoded)-2]+`,"first":1}]}`)
	all[0].Manifest.Term, all[0].Manifest.Counter, all[0].Uploaded, all[0].Renewing = 5, 6, 7, true
	hosttest.Golden(t, method.Response, peerResponse{Progress: all},
		`{"progress":`+encoded[:len(encoded)-2]+`,"manifest":{"Term":5,"Counter":6},"uploaded":7,"renewing":true}]}`)
}
