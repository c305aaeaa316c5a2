package mirror

import (
	"encoding/json"
	"testing"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// TestLevel5Formats pins the peer messages and the stored hash of an ACL.
func TestLevel5Formats(t *testing.T) {
	request, err := json.Marshal(surveyRequest{"m", 9, stepSettle, []int64{4}})
	check(t, err)
	response, err := json.Marshal(report{
		[]mirrors.Partition{{Topic: "t", State: mirrors.Stopped, Reason: "r"}}, notes{{Topic: "t", Group: "g", Text: "x"}},
		[]transaction{{"t", 1, 2, 3, 4, 5}}, []int32{6}, nil,
	})
	check(t, err)
	hash := hashOf(acl.Binding{Type: 2, Name: "t", Pattern: 3, Principal: "User:a", Host: "*", Operation: 3, Permission: 3})
	for got, want := range map[string]string{
		hash:            "L+JR0ypaSaAUyprB",
		string(request): `{"mirror":"m","image":9,"step":"settle","producers":[4]}`,
		string(response): `{"partitions":[{"topic":"t","partition":0,"leader":0,"state":"stopped","reason":"r","end_offset":0,` +
			`"source_end_offset":0,"lag":0,"source_seen_ms":0}],"notes":[{"topic":"t","group":"g","text":"x","blocking":false}],` +
			`"transactions":[{"topic":"t","partition":1,"producer":2,"epoch":3,"first":4,"lastMs":5}],"shards":[6]}`,
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
