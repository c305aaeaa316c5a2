//go:build synctests

package zones

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	singlePartitions = 12
	singleClientID   = "one-partition-each"
)

// singleWriter sends one partition in each Produce request, as librdkafka does.
type singleWriter struct {
	c     cloud
	conn  net.Conn
	every time.Duration
	size  int // of a value
}

// newSingleWriter creates a topic whose partitions broker 1 leads, and connects to that broker.
func (c cloud) newSingleWriter(every time.Duration, size int) singleWriter {
	c.Sluice("topic create t -p 12 -c sluice.leader.racks=zone-1 -c " + throughBucket)
	c.Healthy()
	s := c.stream("t", 100, false)
	c.Poll("the bucket's first records", func() bool { return c.sum(viaBucket) > 0 })
	s.stop()

	conn, err := process.Dial(c.Brokers[0].Address())
	c.Must(err)
	c.T.Cleanup(func() { _ = conn.Close() })
	return singleWriter{c: c, conn: conn, every: every, size: size}
}

func (w singleWriter) request(n int) []byte {
	builder := batch.NewBuilder(batch.BuilderOptions{})
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, w.size)})
	records, err := builder.Build()
	if err != nil {
		panic(err)
	}

	req := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: int32(n % singlePartitions), Records: records}},
	}}}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(singleClientID)).AppendRequest(nil, req, int32(n))
}

// write requires each record right after its partition's previous one. It returns the median time from when a request was due.
func (w singleWriter) write(requests int) time.Duration {
	began := time.Now()
	due := func(n int) time.Time { return began.Add(time.Duration(n) * w.every) }
	go func() {
		for n := range requests {
			time.Sleep(time.Until(due(n)))
			if _, err := w.conn.Write(w.request(n)); err != nil {
				return // The read fails too.
			}
		}
	}()

	var waits []time.Duration
	var offsets []int64
	for n := range requests {
		p := w.receive(n)
		waits = append(waits, time.Since(due(n)))
		offsets = append(offsets, p.BaseOffset)
		inOrder := n < singlePartitions || p.BaseOffset == offsets[n-singlePartitions]+1
		if p.ErrorCode != 0 || !inOrder {
			w.c.T.Fatalf("request %d has error code %d and offset %d", n, p.ErrorCode, p.BaseOffset)
		}
	}

	slices.Sort(waits)
	return waits[requests/2]
}

func (w singleWriter) receive(n int) kmsg.ProduceResponseTopicPartition {
	var header struct{ Size, Correlation int32 }
	w.c.Must(w.conn.SetReadDeadline(time.Now().Add(time.Minute)))
	w.c.Must(binary.Read(w.conn, binary.BigEndian, &header))
	if int(header.Correlation) != n {
		w.c.T.Fatalf("got the response to request %d, want %d", header.Correlation, n)
	}

	body := make([]byte, header.Size-4)
	_, err := io.ReadFull(w.conn, body)
	w.c.Must(err)

	resp := &kmsg.ProduceResponse{Version: 7}
	w.c.Must(resp.ReadFrom(body))
	return resp.Topics[0].Partitions[0]
}

func TestOnePartitionInEachRequest(t *testing.T) {
	inCloud(t, func(c cloud) {
		w := c.newSingleWriter(2*time.Millisecond, 200)
		before := c.sum(viaBucket)
		const requests = 2000
		if median := w.write(requests); median > 700*time.Millisecond {
			c.T.Errorf("the median acknowledgement took %v", median)
		}

		if sent := c.sum(viaBucket) - before; sent < 2*requests*200 {
			c.T.Errorf("only %.0f bytes took the bucket", sent)
		}
		if listed := c.Sluice("cluster clients"); strings.Contains(listed, singleClientID) {
			c.T.Errorf("a client that has not waited is listed:\n%s", listed)
		}
	})
}

func TestFullPipelineIsListed(t *testing.T) {
	inCloudWith(t, "123", []string{"queued.max.request.bytes=400000"}, func(c cloud) {
		c.newSingleWriter(2*time.Millisecond, 200).write(1500)
		c.Expect(0, "(?s)pipeline full.*"+singleClientID+"@.*Produce.*linger.ms", "cluster clients pipeline_full")
	})
}

func TestDeepPipelineObeysItsQuota(t *testing.T) {
	inCloud(t, func(c cloud) {
		w := c.newSingleWriter(0, 10_000)
		c.Sluice("quota set client-id=" + singleClientID + " producer_byte_rate=100000")

		// The quota allows a burst of 11 s, so the 200th of these requests has to wait for 9 s.
		if median := w.write(400); median < 8*time.Second {
			c.T.Errorf("2 MB took %v at 100 kB/s", median)
		}
		if listed := c.Sluice("cluster clients pipeline_full"); strings.Contains(listed, singleClientID) {
			c.T.Errorf("the quota's delay counts as a full pipeline:\n%s", listed)
		}
	})
}
