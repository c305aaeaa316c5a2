package balancer

import (
	"encoding/binary"
	"maps"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Leaders tell the active controller what their partitions weigh:
//
//	request  u8 version = 1 | u8 part | topics, each: 16 bytes id | uvarint n > 0 | n partitions, each:
//	         uvarint number | uvarint bytes | uvarint bytes/s written | uvarint bytes/s read
//	answer   u8: 1 it is known, 0 tell all
//
// What was told stays until it is told anew: after all, in one or more parts, come changes.
//
// While its disk is saturated, a broker adds saturatedMark to each report. No topic has that id.
const (
	loadVersion = 1
	loadHead    = 2
	topicSize   = 16

	partChange = 0 // of what was told
	partMore   = 1 // of all there is; more follows
	partLast   = 2 // of all there is

	answerAll, answerKnown = 0, 1
)

var saturatedMark = kafkaproto.PartitionID{Partition: math.MaxInt32}

// maxLoads is how many partitions a request holds: it stays below transport.MaxCall.
const maxLoads = 10_000

// Load is what a partition weighs.
type Load struct {
	Bytes   int64 // stored by one replica
	In, Out int64 // bytes per second written, and read by consumers
}

// loads is what leaders told.
type loads struct {
	of map[kafkaproto.PartitionID]Load
	// told are the brokers that have told all since this one became the active controller.
	told  map[kafkaproto.NodeID]bool
	rates rates
}

// complete tells whether the load of all that are there is known.
func (l *loads) complete(nodes []*meta.Node) bool {
	for _, n := range nodes {
		if !n.Fenced && !l.told[n.ID] {
			return false
		}
	}
	return true
}

// forget lets go of deleted topics.
func (l *loads) forget(img *meta.Image) {
	maps.DeleteFunc(l.of, func(id kafkaproto.PartitionID, _ Load) bool { return img.TopicByID(id.Topic) == nil })
	maps.DeleteFunc(l.rates.of, func(id kafkaproto.PartitionID, _ *history) bool { return img.TopicByID(id.Topic) == nil })
}

// sample lets the rates follow the reports.
func (l *loads) sample(now time.Time, s sight) {
	if l.rates.sample(now, s.window, l.of) && len(l.rates.of) > 0 {
		l.forget(s.image)
	}
}

func (l *loads) set(from kafkaproto.NodeID, id kafkaproto.PartitionID, v Load) {
	if id == saturatedMark {
		l.rates.saturate(from)
		return
	}
	l.of[id] = v
	l.rates.watch(id, v)
}

// take takes a request and gives the answer.
func (l *loads) take(from kafkaproto.NodeID, b []byte) ([]byte, error) {
	part, err := readLoads(b, func(kafkaproto.PartitionID, Load) {})
	if err != nil {
		return nil, err
	}
	if part == partChange && !l.told[from] {
		return []byte{answerAll}, nil
	}
	if l.of == nil {
		l.of, l.told = make(map[kafkaproto.PartitionID]Load), make(map[kafkaproto.NodeID]bool)
	}
	if _, err := readLoads(b, func(id kafkaproto.PartitionID, v Load) { l.set(from, id, v) }); err != nil {
		return nil, err
	}
	if part == partLast {
		l.told[from] = true
	}
	return []byte{answerKnown}, nil
}

// loadWriter makes a request; partitions of one topic that follow one another share its id.
type loadWriter struct {
	buf   []byte
	topic kafkaproto.TopicID
	group []byte // partitions of topic
	n     uint64
}

func newLoadWriter() *loadWriter { return &loadWriter{buf: []byte{loadVersion, partChange}} }

func (w *loadWriter) add(id kafkaproto.PartitionID, v Load) {
	if id.Topic != w.topic {
		w.flush()
		w.topic = id.Topic
	}
	w.n++
	for _, x := range [...]int64{int64(id.Partition), v.Bytes, v.In, v.Out} {
		w.group = binary.AppendUvarint(w.group, uint64(x))
	}
}

func (w *loadWriter) flush() {
	if w.n > 0 {
		w.buf = append(w.buf, w.topic[:]...)
		w.buf = binary.AppendUvarint(w.buf, w.n)
		w.buf = append(w.buf, w.group...)
		w.group, w.n = w.group[:0], 0
	}
}

func (w *loadWriter) request(part byte) []byte {
	w.flush()
	w.buf[1] = part
	return w.buf
}

// readLoads reads a request to its end.
func readLoads(b []byte, each func(kafkaproto.PartitionID, Load)) (part byte, err error) {
	if len(b) > 0 && b[0] != loadVersion {
		return 0, kafkaproto.Faultf(kerr.UnsupportedVersion, "unsupported load report version %d", b[0])
	}
	if len(b) < loadHead || b[1] > partLast {
		return 0, kafkaproto.Corruptf("%d bytes are not a valid load report", len(b))
	}
	part, b = b[1], b[loadHead:]
	number := func() int64 {
		x, n := binary.Uvarint(b)
		if n <= 0 || x > 1<<62 {
			err = kafkaproto.Corruptf("load report: malformed number")
			return 0
		}
		b = b[n:]
		return int64(x)
	}
	for len(b) > 0 && err == nil {
		if len(b) < topicSize {
			return part, kafkaproto.Corruptf("load report: truncated topic id")
		}
		topic := kafkaproto.TopicID(b[:topicSize])
		b = b[topicSize:]
		for n := number(); n > 0 && err == nil; n-- {
			id := kafkaproto.PartitionID{Topic: topic}
			at, v := number(), Load{}
			v.Bytes, v.In, v.Out = number(), number(), number()
			if id.Partition = int32(at); int64(id.Partition) != at && err == nil {
				err = kafkaproto.Corruptf("load report: partition %d", at)
			}
			if err == nil {
				each(id, v)
			}
		}
	}
	return part, err
}
