package cli

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

func TestRemoteClientsSentToLocalhostAreListed(t *testing.T) {
	isolated(t, func(t *testing.T) {
		if virtualNet == nil {
			t.Skip("a client at another address needs the network in memory")
		}

		f := offline(t)
		r := f.background(nil, words("serve --data "+f.dir+" --override sluice.http.listeners= --override listeners=PLAINTEXT://127.0.0.1:9092"+
			" --override advertised.listeners=PLAINTEXT://localhost:9092")...)
		readyLine(t, r)
		for _, source := range []string{"127.0.0.1", "192.0.2.7", "192.0.2.7"} {
			from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
			cl, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
				return network.Dial(ctx, testSurroundings.Network, from, address)
			}))
			if err != nil {
				t.Fatal(err)
			}
			_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
			cl.Close()
			if err != nil {
				t.Fatal(err)
			}
		}

		out := f.ok("", words("cluster clients sent_to_localhost -b 127.0.0.1:9092")...)
		if strings.Count(out, "client: ") != 1 || !strings.Contains(out, "@192.0.2.7") || !strings.Contains(out, "sent to localhost:9092 for broker 1") {
			t.Errorf("the list is:\n%s", out)
		}
		if n := strings.Count(r.errOut.String(), `"WARN","msg":"sent to localhost"`); n != 1 {
			t.Errorf("the log has %d warnings:\n%s", n, r.errOut.String())
		}
	})
}
