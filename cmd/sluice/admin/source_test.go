package admin

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"

	"github.com/sluicelog/sluice/cmd/sluice/api"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestSourceUsesTheFunctionsThatAProgramSets(t *testing.T) {
	c := newCollector(Source{
		Broker: &api.Broker{NodeID: 1}, UnfinishedDeleted: func() map[string]int64 { return map[string]int64{"jobs": 7} },
		Call: func(_ context.Context, to kafkaproto.NodeID, method uint16, _ []byte) ([]byte, error) {
			if to != 2 || method != MethodUnread {
				t.Errorf("method %#x is sent to broker %d", method, to)
			}
			return []byte(`[{"k":true,"e":9}]`), nil
		},
	})
	if got, err := methodUnread.Call(t.Context(), c.cluster, 2, []asked{{}}); err != nil || len(got) != 1 || got[0].End != 9 {
		t.Errorf("got %v, %v", got, err)
	}
	const name = "sluice_acked_retention_unfinished_deleted_total"
	table := newSeriesTable()
	c.collectFeatures(&sink{table: table, all: descriptions()})
	var text bytes.Buffer
	err := table.write(&text, table.families[name], expfmt.NewFormat(expfmt.TypeTextPlain))
	if err != nil || !strings.Contains(text.String(), name+`{topic="jobs"} 7`) {
		t.Errorf("got %q, %v", text.String(), err)
	}
}
