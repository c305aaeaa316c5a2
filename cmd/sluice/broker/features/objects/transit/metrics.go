package transit

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	bytesMetric     = "sluice_replication_path_bytes_total"
	requestsMetric  = "sluice_replication_bucket_requests_total"
	fallbacksMetric = "sluice_replication_bucket_fallbacks_total"
	secondsMetric   = "sluice_replication_bucket_delivery_seconds_total"
	deliveredMetric = "sluice_replication_bucket_deliveries_total"
)

// Metrics are reported by a broker that has object storage, or has been offered an append.
var Metrics = []host.Family{
	{Name: bytesMetric, Counter: true, Labels: []string{"path"},
		Help: "Bytes of records for followers that keep up in other racks, in topics with sluice.replication.path=bucket."},
	{Name: requestsMetric, Counter: true, Labels: []string{"operation"}, Help: "Requests to object storage for that replication."},
	{Name: fallbacksMetric, Counter: true, Labels: []string{"reason"}, Help: "Failures after which records went directly."},
	{Name: deliveredMetric, Counter: true, Help: "Deliveries to followers through the bucket."},
	{Name: secondsMetric, Counter: true, Help: "Total time of those deliveries, from the start of the upload."},
}

// Collect implements host.Part.
func (s *Service) Collect(sink host.Sink) {
	from := s.sender
	from.mu.Lock()
	defer from.mu.Unlock()
	if from.Bucket == nil && len(from.outbox.links) == 0 {
		return
	}

	sink(bytesMetric, float64(from.outbox.viaBucket), "bucket")
	sink(bytesMetric, float64(from.outbox.direct), "direct")
	for _, why := range reasons {
		sink(fallbacksMetric, float64(from.outbox.fallbacks[why]), string(why))
	}
	sink(deliveredMetric, float64(from.timed))
	sink(secondsMetric, from.elapsed.Seconds())

	sink(requestsMetric, float64(from.store.puts.Load()), "put")
	sink(requestsMetric, float64(from.store.gets.Load()), "get")
	sink(requestsMetric, float64(from.store.lists.Load()), "list")
	sink(requestsMetric, float64(from.store.deletes.Load()), "delete")
}

// meteredStore counts requests, because they are billed.
type meteredStore struct {
	store                      bucket.Store
	puts, gets, lists, deletes atomic.Int64
}

func (m *meteredStore) Put(ctx context.Context, key string, body bucket.Body) error {
	m.puts.Add(1)
	return m.store.Put(ctx, key, body)
}

func (m *meteredStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	m.gets.Add(1)
	return m.store.Get(ctx, key, offset, length)
}

func (m *meteredStore) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	m.lists.Add(1)
	return m.store.List(ctx, prefix, visit)
}

func (m *meteredStore) Delete(ctx context.Context, key string) error {
	m.deletes.Add(1)
	return m.store.Delete(ctx, key)
}
