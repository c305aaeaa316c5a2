package assembly

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (q *queue) confirmSettings() {
	unset := meta.AlterResource{Type: meta.ResourceBroker, Ops: []meta.AlterOp{{Op: meta.OpDelete, Name: config.UnconfirmedKey}}}
	res, err := quorum.Call[meta.AlterConfigsResult](q.Controller, meta.AlterConfigs{Resources: []meta.AlterResource{unset}})
	q.must(err)
	q.must(res.Resources[0].Err)
}

func (q *queue) expectLogStartSoon(want kafkaproto.Offset) {
	q.Helper()
	if time.Sleep(11 * time.Second); q.jobs().LogStart() != want {
		q.Fatalf("the log starts at %d, want %d", q.jobs().LogStart(), want)
	}
}

func TestAckedRetentionWaitsForConfirmedSettings(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked()
		q.restartUnconfirmed("journal")
		q.produce("a b")
		q.ackAll(q.expect("a b"), ackAccept)
		q.expectLogStartSoon(0)
		q.confirmSettings()
		q.restart() // the loss is settled, and suspends nothing again
		q.expect("")
		q.expectLogStartSoon(2)
	})
}

func TestUnconfirmedFilterSkipsNoJob(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.retainUntilAcked()
		q.restartUnconfirmed("journal")
		q.produce("a b c")
		q.expect("")
		q.set(meta.ResourceGroup, "workers", "share.filter=key <> 'c'") // the change that was lost
		q.expect("")
		q.confirmSettings()
		q.ackAll(q.expect("a b"), ackAccept)
		q.expectLogStartSoon(3)
	}, "share.filter=key = 'b'")
}

func TestUnconfirmedFilterRunsWhereItDeletesNothing(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.restartUnconfirmed("journal")
		q.produce("a b c")
		q.expect("b")
	}, "share.filter=key = 'b'")
}
