package calls

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func dump(tags *kmsg.Tags) (all string) {
	tags.Each(func(tag uint32, value []byte) { all += fmt.Sprintf("%X:%s", tag, value) })
	return all
}

func checkBytes[Q, R any](t *testing.T, tag Tag[Q, R], value R, wantRequest, wantResponse string) {
	t.Helper()
	var request, response kmsg.Tags
	if _, err := tag.Get(&response); tag.Has(&response) || !errors.Is(err, ErrAbsent) {
		t.Errorf("%X: a message without tags gives the error %v", tag, err)
	}
	tag.Ask(&request)
	if got := dump(&request); got != wantRequest || !tag.Has(&request) {
		t.Errorf("the request has %s, want %s", got, wantRequest)
	}
	tag.Put(&response, value)
	if got := dump(&response); got != wantResponse {
		t.Errorf("the response has %s, want %s", got, wantResponse)
	}
	if got, err := tag.Get(&response); err != nil || !reflect.DeepEqual(got, value) {
		t.Errorf("%s decodes to %+v, %v", wantResponse, got, err)
	}
}

// The bytes are those that released clients and brokers send.
func TestGoldenTags(t *testing.T) {
	checkBytes(t, RegistryURL.Tag, "http://a:8081", `51E8:`, `51E8:http://a:8081`)
	checkBytes(t, Controllers.Tag, []Controller{{ID: 1, Address: "a:1", Rack: "r", Up: true, Active: true}},
		`51F2:null`, `51F2:[{"id":1,"address":"a:1","rack":"r","up":true,"active":true}]`)
	checkBytes(t, ReplicaCounts.Tag, Counts{2: {Replicas: 3, Hidden: 1}}, `51F3:`, `51F3:{"2":{"replicas":3,"hidden":1}}`)
	checkBytes(t, Replicas, ReplicaState{
		CaughtUp: []int32{1}, Failover: true, Eligible: []int32{2}, Intact: true, Lost: []int32{3}, Rebuilding: []int32{4}, SoleVoter: true,
	}, `51E0:{}`, `51E0:{"caught_up":[1],"failover":true,"eligible":[2],"intact":true,"lost":[3],"rebuilding":[4],"sole_voter":true}`)
	checkBytes(t, StuckQueues, []Stuck{{Group: "g", Topic: "t", Partition: 1, Cause: share.DeadLettersFail, Detail: "d"}},
		`51E1:null`, `51E1:[{"group":"g","topic":"t","partition":1,"cause":"dead_letters_stuck","detail":"d"}]`)
	checkBytes(t, Verdict, quorum.Verdict{NoMajority: true, Changing: true, Awaited: []kafkaproto.NodeID{2}, Rack: "r"},
		`51F2:{}`, `51F2:{"noMajority":true,"changing":true,"awaited":[2],"rack":"r"}`)
	checkBytes(t, IfEmpty, Empty{}, `51F3:`, `51F3:`)
	checkBytes(t, FeatureStatus, feature.Status{Finalized: 5, Brokers: []feature.BrokerStatus{{ID: 1, Supported: 6, Online: true, Controller: true}}},
		`51F0:`, `51F0:{"finalized":5,"brokers":[{"id":1,"supported":6,"online":true,"controller":true}]}`)
	checkBytes(t, Explain, aclwire.Explanation{Allowed: true, Principal: "User:a", Host: "h", Operation: "o", Resource: "r", Rule: "x"},
		`51F8:`, `51F8:{"allowed":true,"principal":"User:a","host":"h","operation":"o","resource":"r","reason":"","rule":"x"}`)
	checkBytes(t, Jobs, authors.JobReport{Jobs: []authors.Job{{Kind: "view", Name: "v", Target: "t", Author: "User:a"}}, Incomplete: "i"},
		`51F9:{}`, `51F9:{"jobs":[{"kind":"view","name":"v","target":"t","author":"User:a"}],"incomplete":"i"}`)
	problem := health.Problem{Kind: "k", Severity: health.Error, Text: "t", Remedy: "r", Group: "g", Topics: []string{"a/0"}}
	checkBytes(t, Problems.Tag, ProblemList{Problems: []health.Problem{problem}, Partial: true},
		`51FA:`, `51FA:{"problems":[{"kind":"k","severity":"error","text":"t","remedy":"r","group":"g","topics":["a/0"]}],"partial":true}`)
	checkBytes(t, Abandoned.Tag, []AbandonedGroup{{Group: "g", Whole: true, UnusedMs: map[string]int64{"t": 1}}},
		`53D0:`, `53D0:[{"group":"g","whole":true,"unused_ms":{"t":1}}]`)
	checkBytes(t, Obstacles.Tag, []string{"a"}, `5264:`, `5264:["a"]`)
	checkBytes(t, Latency.Tag, LatencyReport{Denied: true}, `5347:`, `5347:{"latency":{"window_ms":0,"requests":0,"mean_ms":0,"p99_ms":0,"sync_ms":0,`+
		`"replicas_ms":0,"quota_ms":0,"other_ms":0,"disk_syncs":0,"disk_sync_ms":0,"disk_slow":false},"denied":true}`)
	checkBytes(t, Self.Tag, SelfReport{Node: 1, Advertised: "a:1", Client: "b:2", Unready: []string{"c"}},
		`5399:`, `5399:{"node":1,"advertised":"a:1","client":"b:2","unready":["c"]}`)
	checkBytes(t, Clamped, "5", `5360:`, `5360:5`)
	checkBytes(t, Removed, removal.Waiting{Topic: map[string]string{"a": "1"}, Broker: map[string]string{"b": "2"}, Cluster: map[string]string{"c": "3"}},
		`5361:`, `5361:{"topic":{"a":"1"},"broker":{"b":"2"},"cluster":{"c":"3"}}`)
	checkBytes(t, Brief, 7, `5265:`, `5265:7`)
	checkBytes(t, Decisions.Tag, DecisionList{Denied: true, Decisions: []activity.Decision{{
		Subject: activity.Subject{Kind: "k", Code: "c", Principal: "p", ClientID: "i", Address: "a", Request: "q", Resource: "r"},
		Reason:  "x", Remedy: "y", Broker: 1, Count: 2, FirstMs: 3, LastMs: 4,
	}}}, `5210:`, `5210:{"decisions":[{"kind":"k","code":"c","principal":"p","client_id":"i","address":"a","request":"q","resource":"r",`+
		`"reason":"x","remedy":"y","broker":1,"count":2,"first_ms":3,"last_ms":4}],"denied":true}`)
	checkBytes(t, Progress.Tag, activity.Report{Commits: []activity.Commit{{Group: "g", Topic: "t", AtMs: 1}}},
		`51FB:{"group":""}`, `51FB:{"commits":[{"group":"g","topic":"t","at_ms":1}]}`)
}

func TestMalformedValueDecodesToZero(t *testing.T) {
	var tags kmsg.Tags
	tags.Set(uint32(Replicas), []byte(`{"intact":true,"lost":"x"}`))
	if got, err := Replicas.Get(&tags); err == nil || errors.Is(err, ErrAbsent) || got.Intact {
		t.Errorf("Get = %+v, %v", got, err)
	}
}
