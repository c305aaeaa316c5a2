package source

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The header prefix and the messages are Kafka's (KIP-1191).
const (
	headerPrefix     = "__dlq.errors."
	rejectedMessage  = "Offset rejected by client."
	exhaustedMessage = "Offset delivery count exceeded the threshold."
)

const (
	// maxCompression bounds, as a multiple of the batch limit, the record that is compressed to make it fit.
	maxCompression   = 8
	maxCopiedHeaders = 1 << 16
)

// Envelope describes the dead letters of a share partition.
type Envelope struct {
	Group, Topic string
	TopicID      kafkaproto.TopicID
	Copy         bool // include the key, value and headers of the record
	MaxBytes     int
	Timestamp    int64
}

// Letters is a batch of dead letters.
type Letters struct {
	Batch    batch.Batch // nil if the covered offsets hold no records
	Covered  int         // offsets from the front of the list
	Uncopied int         // letters without the requested copy, because the record is gone, too large or undecodable
}

type letterWriter struct {
	*Reader
	Envelope
	pending []window.Dead // ascending
	out     Letters
	builder *batch.Builder
	full    bool
}

// Letters builds the dead letters for a non-empty prefix of the list, which it modifies.
func (r *Reader) Letters(dead []window.Dead, e Envelope) (Letters, error) {
	n := 1
	for n < len(dead) && dead[n].First > dead[n-1].Last {
		n++
	}
	lw := letterWriter{Reader: r, Envelope: e, pending: dead[:n], builder: batch.NewBuilder(batch.BuilderOptions{})}
	lw.missingBelow(r.log.StartOffset(), true)
	for total := 0; lw.continues() && total < workPerCall; {
		work, err := lw.nextBatch()
		if total += work + workPerBatch; err != nil {
			return Letters{}, err
		}
	}
	var err error
	if lw.builder.Len() > 0 {
		lw.out.Batch, err = lw.builder.Build()
	}
	return lw.out, err
}

func (lw *letterWriter) continues() bool { return len(lw.pending) > 0 && !lw.full }

func (lw *letterWriter) nextBatch() (int, error) {
	one, err := lw.batchAt(lw.pending[0].First)
	if err != nil {
		return 0, err
	}
	defer one.Release()
	if one.Len == 0 {
		lw.missingBelow(lw.pending[0].Last+1, false)
		return 0, nil
	}
	work, err := lw.walk(one, func(_ batch.Batch, rec *batch.Record) bool {
		if lw.missingBelow(rec.Offset, false); lw.continues() && lw.pending[0].First == rec.Offset && lw.matches(rec) {
			lw.add(rec)
		}
		return lw.continues()
	})
	if err != nil && !errors.Is(err, kerr.InvalidRecord) {
		return 0, err
	}
	lw.missingBelow(one.Next, err != nil)
	return work, nil
}

// missingBelow covers pending offsets whose records cannot be read. An offset that was not rejected may be a gap
// from compaction that no consumer ever saw, so it gets a letter only if existed is set.
func (lw *letterWriter) missingBelow(end kafkaproto.Offset, existed bool) {
	for lw.continues() && lw.pending[0].First < end {
		if existed || lw.pending[0].Rejected {
			lw.add(nil)
		} else {
			lw.advance()
		}
	}
}

func (lw *letterWriter) advance() {
	lw.out.Covered++
	if lw.pending[0].First++; lw.pending[0].Len() == 0 {
		lw.pending = lw.pending[1:]
	}
}

// add writes the letter for the first pending offset, or sets full. The original record may be nil.
func (lw *letterWriter) add(original *batch.Record) {
	copies := lw.Copy && original != nil && original.HeaderCount() <= maxCopiedHeaders && sizeOf(original) <= maxCompression*lw.MaxBytes
	letter := batch.Record{Timestamp: lw.Timestamp}
	if copies {
		letter.Key, letter.Value = original.Key, original.Value
		for key, value := range original.AllHeaders() {
			if !bytes.HasPrefix(key, []byte(headerPrefix)) {
				letter.Headers = append(letter.Headers, batch.RecordHeader{Key: string(key), Value: value})
			}
		}
	}
	letter.Headers = lw.appendContext(letter.Headers)
	lw.full = lw.builder.Size()+sizeOf(&letter) > lw.MaxBytes
	switch {
	case lw.full && lw.builder.Len() > 0:
		return
	case lw.full && copies:
		compressor := batch.NewBuilder(batch.BuilderOptions{Codec: batch.Gzip})
		compressor.Add(letter)
		compressed, err := compressor.Build()
		if err != nil || len(compressed) > lw.MaxBytes {
			lw.add(nil)
			return
		}
		lw.out.Batch = compressed
	default:
		lw.builder.Add(letter)
	}
	if lw.Copy && !copies {
		lw.out.Uncopied++
	}
	lw.advance()
}

func (lw *letterWriter) appendContext(headers []batch.RecordHeader) []batch.RecordHeader {
	dead, message := lw.pending[0], exhaustedMessage
	if dead.Rejected {
		message = rejectedMessage
	}
	for _, h := range [...][2]string{
		{"topic", lw.Topic},
		{"partition", strconv.Itoa(int(lw.log.TP().Partition))},
		{"offset", strconv.FormatInt(int64(dead.First), 10)},
		{"group", lw.Group},
		{"delivery.count", strconv.Itoa(int(dead.Deliveries))},
		{"message", message},
		{"topic.id", lw.TopicID.String()}, // not in Kafka; it tells a topic from a later one with its name
	} {
		headers = append(headers, batch.RecordHeader{Key: headerPrefix + h[0], Value: []byte(h[1])})
	}
	return headers
}
