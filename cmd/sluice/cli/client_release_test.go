package cli

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// greeter is a broker that serves only ApiVersions, up to version 4.
type greeter struct {
	supported kmsg.ApiVersionsResponseSupportedFeature
	others    atomic.Int32 // requests
}

func (g *greeter) listen(t *testing.T) string {
	l, err := listenLoopback()
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	t.Cleanup(func() { _ = l.Close() })
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			serving.Go(func() { g.serve(conn) })
		}
	})
	return l.Addr().String()
}

func (g *greeter) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for {
		var head struct {
			Size         uint32
			Key, Version int16
			Correlation  uint32
		}
		if binary.Read(conn, binary.BigEndian, &head) != nil {
			return
		}
		if kmsg.Key(head.Key) != kmsg.ApiVersions {
			g.others.Add(1)
			return
		}
		_, _ = io.CopyN(io.Discard, conn, int64(head.Size)-8) // After an error, the next read fails too.

		body := g.response(head.Version).AppendTo(binary.BigEndian.AppendUint32(nil, head.Correlation))
		for _, b := range append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...) {
			_, _ = conn.Write([]byte{b})
		}
	}
}

func (g *greeter) response(version int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions), MaxVersion: 4}}
	if version > 4 {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return resp
	}

	resp.Version = version
	resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(kmsg.Metadata), MaxVersion: 12})
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{g.supported}
	return resp
}

func TestCommandsRefuseAnOldBroker(t *testing.T) {
	isolated(t, func(t *testing.T) {
		old := &greeter{supported: kmsg.ApiVersionsResponseSupportedFeature{Name: feature.Name, MaxVersion: int16(feature.Level11)}}
		addr := old.listen(t)
		f := &fixture{t: t}
		want := "sluice: " + (&oldBrokerError{addr: addr}).Error() + "\n"

		for _, line := range []string{
			"topic list", "topic erase t k --check", "produce t", "consume t", "consume t -g g", "consume t --share -g g", "queue work q",
			"cluster health", "cluster wait --healthy", "cluster upgrade", "healthcheck", "bench produce t", "kafka-topics --list",
		} {
			began := time.Now()
			args := append(strings.Fields(line), "--bootstrap-server", addr)
			if args[0] == "queue" {
				args = append(args, "--", "true")
			}

			r := f.run("record\n", args...)
			if r.code != exitFailed || !strings.HasSuffix(r.errOut, want) || time.Since(began) > 5*time.Second {
				t.Errorf("%s: exit %d after %v, %q", line, r.code, time.Since(began), r.errOut)
			}
		}
		if n := old.others.Load(); n > 0 {
			t.Errorf("the old broker received %d other requests", n)
		}
	})
}

func TestCommandsAcceptKafkaAndRelease011(t *testing.T) {
	isolated(t, func(t *testing.T) {
		for _, supported := range []kmsg.ApiVersionsResponseSupportedFeature{
			{Name: feature.Name, MaxVersion: int16(feature.Level12)},
			{Name: "transaction.version", MaxVersion: 2},
		} {
			g := &greeter{supported: supported}
			r := (&fixture{t: t}).run("", "topic", "list", "--timeout", "1s", "-b", g.listen(t))
			if g.others.Load() == 0 {
				t.Errorf("%+v: the command sent no request: %s", supported, r.errOut)
			}
		}
	})
}
