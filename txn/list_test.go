package txn_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/txn/relay"
)

func TestListFailsWithoutACurrentCoordinator(t *testing.T) {
	for name, fault := range map[string]func(*remote){
		"resigned": func(r *remote) { r.Resign(0) },
		"deposed":  func(r *remote) { r.log.Depose(kerr.NotLeaderForPartition) },
	} {
		r := newRemote(t)
		r.init("x")
		fault(r)
		all, err := r.relay.List(t.Context(), false)
		if len(all) > 0 || !kerr.IsRetriable(err) || !strings.Contains(fmt.Sprint(err), "__transaction_state-0") {
			t.Errorf("%s: listed %v with the error %v", name, all, err)
		}
	}
}

func TestListChecksTheShardsOfEveryPage(t *testing.T) {
	const has, lacks = `,"shards":{"total":1,"listed":[0]}`, `,"shards":{"total":1}`
	for name, c := range map[string]struct {
		first, second string
		complete      bool
	}{
		"an older broker":   {complete: true},
		"the shard stays":   {first: has, second: has, complete: true},
		"the shard leaves":  {first: has, second: lacks},
		"the shard arrives": {first: lacks, second: has},
	} {
		own := newRemote(t)
		own.Resign(0)
		pages := []string{`{"found":[{"ID":"a"}],"more":true` + c.first + `}`, `{"found":[{"ID":"b"}]` + c.second + `}`}
		all, err := relay.New(relay.Options{
			Coordinator:  own.Service,
			Coordinators: func() ([]kafkaproto.NodeID, error) { return []kafkaproto.NodeID{2}, nil },
			Call: func(context.Context, kafkaproto.NodeID, uint16, []byte) ([]byte, error) {
				page := pages[0]
				pages = pages[1:]
				return []byte(page), nil
			},
		}).List(t.Context(), false)
		if len(all) != 2 || (err == nil) != c.complete {
			t.Errorf("%s: listed %v with the error %v", name, all, err)
		}
	}
}
