package prepared

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/txn/twophase"
)

// hang leaves a transaction open that no coordinator knows.
func (c *clients) hang() twophase.Token {
	token := c.begin("hanging")
	_, err := c.admin.DeleteTopic(c.ctx, meta.TransactionState)
	c.Must(err)
	return token
}

// raceMarkers sends a marker and a prepare request at the same time, and returns the ids that were committed.
func (c *clients) raceMarkers(partitions ...int) (committed []string) {
	for i := range 12 {
		id := fmt.Sprint("race-", i)
		token, prepared := c.begin(id), make(chan error, 1)
		go func() { prepared <- c.phases.PrepareToken(c.ctx, id, token) }()
		time.Sleep(time.Duration(i) * 100 * time.Microsecond)
		marked := c.mark(token, partitions[i%len(partitions)], false)
		if <-prepared != nil {
			c.Must(marked)
			continue
		}
		c.want(marked, kerr.InvalidTxnState)
		c.Must(c.phases.Complete(c.ctx, id, token, true))
		committed = append(committed, id)
	}
	return committed
}

// Each broker leads one partition, so the coordinator is local for one marker and remote for two.
// The race needs real time: in a bubble, a broker handles a request in no time.
func TestClientMarkersOnBinary(t *testing.T) {
	c := connect(t, cluster.StartSeveral(t, 3, cluster.Options{Overrides: settings})...)
	hanging := c.hang()
	prepared, forever := c.prepare("prepared"), c.begin("forever", kgo.TransactionTimeout(twophase.Forever))
	for n := range c.Brokers {
		c.want(c.mark(prepared, n, false), kerr.InvalidTxnState)
		c.want(c.mark(prepared, n, true), kerr.InvalidTxnState)
		c.want(c.mark(twophase.Token{ProducerID: prepared.ProducerID, Epoch: 99}, n, false), kerr.InvalidTxnState)
		c.want(c.mark(forever, n, false), kerr.InvalidTxnState)
		c.want(c.mark(twophase.Token{ProducerID: -1}, n, false), kerr.InvalidRequest)
		c.Must(c.mark(hanging, n, false))

		running := c.begin("running")
		c.want(c.mark(running, n, true), kerr.InvalidTxnState)
		c.Must(c.mark(running, n, false))
		c.want(c.phases.PrepareToken(c.ctx, "running", running), kerr.ProducerFenced)
		// This marker ends nothing. Its coordinator epoch must not block the producer's next transaction.
		running.Epoch++
		c.Must(c.mark(running, n, false))
	}
	c.Must(c.phases.Complete(c.ctx, "prepared", prepared, true))
	c.Must(c.phases.Complete(c.ctx, "forever", forever, true))
	c.wantCommitted(append([]string{"prepared", "forever"}, c.raceMarkers(0, 1, 2)...)...)
}

func (c *clients) http(method, url, body string) (int, string) {
	c.Helper()
	status, text, err := site.Request(method, url, body)
	c.Must(err)
	return status, text
}

func TestCompleteWithSettingOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { completeWithSettingOff(t, "") })
}

func completeWithSettingOff(t *testing.T, preparedBy string) {
	dir := t.TempDir()
	c, _ := single(t, preparedBy, dir)
	token := c.prepare("by-token")
	c.prepare("recovered")
	c.begin("kip-939", kgo.TransactionTimeout(twophase.Forever))
	c.Brokers[0].Kill()

	c, address := single(t, "", dir, "transaction.two.phase.commit.enable=false")
	half := c.begin("half")
	c.want(c.phases.Complete(c.ctx, "half", half, true), twophase.ErrNotPrepared)
	status, text := c.http("POST", address+"/api/v1/transactions/half/complete", fmt.Sprintf(`{"token":%q,"outcome":"commit"}`, half))
	if status != http.StatusConflict || !strings.Contains(text, "not prepared") {
		t.Errorf("commit of an unprepared transaction: %d %s", status, text)
	}
	c.want(c.phases.PrepareToken(c.ctx, "half", half), kerr.TransactionalIDAuthorizationFailed)
	_, err := c.phases.Recover(c.ctx, "half") // this error shows that InitProducerId v6 is offered
	c.want(err, kerr.TransactionalIDAuthorizationFailed)
	c.Must(c.phases.Complete(c.ctx, "half", half, false))

	c.Must(c.phases.PrepareToken(c.ctx, "by-token", token))
	c.Must(c.phases.Complete(c.ctx, "by-token", token, true))
	for _, id := range []string{"recovered", "kip-939"} {
		open, err := c.phases.Recover(c.ctx, id)
		c.Must(err)
		if open.Prepared != (id == "recovered") {
			t.Errorf("%s: Prepared is %v", id, open.Prepared)
		}
		c.want(c.phases.PrepareToken(c.ctx, id, open.Token), kerr.TransactionalIDAuthorizationFailed) // it has a new owner
		c.Must(open.End(c.ctx, true))
	}
	c.wantCommitted("by-token", "recovered", "kip-939")
}

// newerRecords are records of the id "a" with value versions that this release does not know.
var newerRecords = map[string][2]string{
	meta.TransactionState: {"\x00\x00\x00\x01a", "\x00\x02newer"},
	meta.ConsumerOffsets:  {"\x00\x02\x00\x01a", "\x00\x05newer"},
}

func (c *clients) produceInternal(topic, key, value string) error {
	c.Must(c.admin.FindGroupCoordinators(c.ctx, "a").Error())
	return c.Connect(kgo.ClientID("__admin_client")).
		ProduceSync(c.ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr()
}

func (c *clients) wantGroupCoordinator() {
	c.Poll("fetch offsets", func() bool {
		_, err := c.admin.FetchOffsets(c.ctx, "a")
		return err == nil
	})
}

func TestClientCannotDisableCoordinator(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _ := single(t, "", t.TempDir())
		token := c.prepare("a")
		for topic, r := range newerRecords {
			c.want(c.produceInternal(topic, r[0], r[1]), kerr.InvalidRecord)
			c.want(c.produceInternal(topic, r[0], "junk"), kerr.InvalidRecord)
			c.want(c.produceInternal(topic, "\x00\x63newer", r[1]), kerr.InvalidRecord)
			c.Must(c.produceInternal(topic, "junk", r[1]))
		}
		c.Brokers[0].Kill()
		c.Brokers[0].Restart()
		c.Must(c.phases.Complete(c.ctx, "a", token, true))
		c.wantCommitted("a")
		c.wantGroupCoordinator()
	})
}
