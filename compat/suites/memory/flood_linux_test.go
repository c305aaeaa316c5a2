package memory

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/suites/memory/largest"
)

const (
	// fairWait is how long another user's request may take during a flood. In arrival order it would wait for half a minute.
	fairWait = 8 * time.Second
	// floodBytes is the estimated memory of a Kafka request in a flood.
	floodBytes = 1 << 20
)

// flooder is another user than the test's other clients, because anonymous clients are told apart by their address.
var flooder = net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}

// TestFloods has one user flood each entry of package largest in turn. Another user must still produce, fetch and look
// up a schema.
func TestFloods(t *testing.T) {
	b := startFilled(t)
	other := b.bystander()
	for _, c := range slices.Concat(b.kafkaCalls(floodBytes), b.httpCalls(), b.unfinishedCalls()) {
		clients, lead := 6, time.Duration(0)
		if c.costly {
			clients, lead = 32, 200*time.Millisecond // for the queues to fill
		}
		stop := c.flood(t.Context(), clients)
		time.Sleep(lead)
		for name, request := range other {
			started := time.Now()
			if err := request(); err != nil || time.Since(started) > fairWait {
				t.Fatalf("during a flood of %s, a %s took %v: %v", c.name, name, time.Since(started), err)
			} else if time.Since(started) > time.Second {
				t.Logf("during a flood of %s, a %s took %v", c.name, name, time.Since(started))
			}
		}
		stop()
	}
	b.checkPeak()
}

// flood returns when the clients are connected. Half of them repeat the request, and the others read no response.
func (c *call) flood(ctx context.Context, clients int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i := range clients {
		conn, err := flooder.DialContext(ctx, "tcp", c.address)
		if err != nil {
			continue // The other user's requests then report the broker's end.
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		wg.Go(func() {
			r := bufio.NewReader(conn)
			for _, err := conn.Write(c.request); err == nil && i%2 == 0; _, err = conn.Write(c.request) {
				c.read(r) // A flood goes on after a rejection.
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// unfinishedCalls announce more than they send, on each kind of listener.
func (b filled) unfinishedCalls() []*call {
	wait := func(r *bufio.Reader) (int64, error) { return r.WriteTo(new(bytes.Buffer)) }
	frame := append(binary.BigEndian.AppendUint32(nil, 100_000_000), make([]byte, 20_000_000)...)
	post := "POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000000\r\n\r\n" + strings.Repeat(" ", 100_000)
	return []*call{
		{name: "unfinished frames", address: b.Address(), request: frame, read: wait, costly: true},
		{name: "unfinished bodies", address: b.registry(), request: []byte(post), read: wait, costly: true},
	}
}

// bystander returns the requests of an ordinary user, by name.
func (b filled) bystander() map[string]func() error {
	const topic = "bystander"
	b.create(topic, 1)
	value := make([]byte, 200_000)
	rand.NewChaCha8([32]byte{}).Read(value[:150_000])
	producer := b.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerLinger(0), kgo.RecordRetries(1))
	produce := func() error {
		return producer.ProduceSync(b.t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr()
	}
	site.Must(b.t, produce())
	schema := `{"schema":"{\"type\":\"record\",\"name\":\"Order\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"}]}"}`
	b.register(topic+"-value", schema)
	return map[string]func() error{
		"produce": produce,
		"fetch": func() error {
			if n := len(b.firstBatch(topic)); n < 150_000 {
				return fmt.Errorf("the batch has %d bytes", n)
			}
			return nil
		},
		"schema lookup": func() error { return requestOK(http.MethodPost, b.registry()+"/subjects/"+topic+"-value", schema) },
	}
}

func (b filled) registry() string { return b.listeners[largest.Routes["GET /subjects"].Listener] }
