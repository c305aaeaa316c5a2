package batch

import (
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestClientCannotSendTheBrokerMark(t *testing.T) {
	builder := NewBuilder(BuilderOptions{})
	builder.Add(Record{Value: []byte("v")})
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	rules := Check{BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64, Compression: CompressionPolicy{Producer: true}}
	b.MarkFromBroker()
	if _, _, err := Admit(b.Clone(), rules); !b.Header().FromBroker() || !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("the marked batch %+v was admitted with the error %v", b.Header(), err)
	}
	for _, p := range []Producer{
		{ID: BrokerProducer, Epoch: b.ProducerEpoch()},
		{ID: kafkaproto.NoProducerID, Epoch: b.ProducerEpoch(), BaseSequence: NoSequence},
	} {
		b.SetProducer(p)
		if a, _, err := Admit(b.Clone(), rules); err != nil || a.Batch.Header().FromBroker() {
			t.Errorf("a batch of %+v is rejected or marked: %v", p, err)
		}
	}
}
