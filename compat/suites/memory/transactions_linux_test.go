package memory

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/txn/twophase"
)

// TestListingsOfManyTransactions has more transactional ids in one partition than its coordinator queues requests.
func TestListingsOfManyTransactions(t *testing.T) {
	const ids = 30_000
	b, address := startWithHTTP(t, 256, "transaction.state.log.num.partitions=1")
	b.storeIDs(ids)

	req := kmsg.NewPtrDescribeTransactionsRequest()
	for i := range ids {
		req.TransactionalIDs = append(req.TransactionalIDs, fmt.Sprint("id-", i))
	}
	resp, err := req.RequestWith(t.Context(), b.client().Broker(1))
	if site.Must(t, err); len(resp.TransactionStates) != ids {
		t.Fatalf("described %d ids, want %d", len(resp.TransactionStates), ids)
	}
	for i, s := range resp.TransactionStates {
		if s.ErrorCode != 0 || s.State != "Empty" || s.TransactionalID != req.TransactionalIDs[i] {
			t.Fatalf("entry %d is %+v", i, s)
		}
	}
	client, err := twophase.New(kgo.SeedBrokers(b.Address()))
	site.Must(t, err)
	defer client.Close()
	listed, err := client.List(t.Context())
	if site.Must(t, err); len(listed) != ids {
		t.Errorf("the client listed %d ids, want %d", len(listed), ids)
	}
	text, err := site.Get(address, "/api/v1/transactions")
	site.Must(t, err)
	if site.Must(t, json.Unmarshal([]byte(text), &listed)); len(listed) != ids {
		t.Errorf("the HTTP API listed %d ids, want %d", len(listed), ids)
	}

	inParallel(32, func() {
		status, _, err := site.Request(http.MethodGet, address+"/api/v1/transactions", "")
		if err != nil || status != http.StatusOK && status != http.StatusServiceUnavailable {
			t.Errorf("status %d, %v", status, err)
		}
	})
	b.checkPeak()
}

func (b broker) storeIDs(ids int64) {
	var next atomic.Int64
	first := b.client()
	site.Eventually(b.t, func() error { return b.initProducer(first, "id-0") }) // The coordinator may still be loading.
	inParallel(64, func() {
		client := b.client().Broker(1)
		for i := next.Add(1); i < ids; i = next.Add(1) {
			err := b.initProducer(client, fmt.Sprint("id-", i))
			for start := time.Now(); err != nil && time.Since(start) < patience; time.Sleep(50 * time.Millisecond) {
				err = b.initProducer(client, fmt.Sprint("id-", i)) // The next block of producer ids may not be ready.
			}
			if err != nil {
				b.t.Error(err)
				return
			}
		}
	})
}
