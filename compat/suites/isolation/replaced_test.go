//go:build synctests

package isolation

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestJavaIsServedAtALostBrokersAddress plays clients whose metadata has another broker at the address of broker 3.
func TestJavaIsServedAtALostBrokersAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const java = "apache-kafka-java"

		s := start(t, 4)
		ours := *dial(s, 3).must(s, metadata(12)).(*kmsg.MetadataResponse).ClusterID
		check := func(name, software, cluster string, node int32, want error) wire {
			conn := dial(s, 3)
			resp := conn.must(s, &kmsg.ApiVersionsRequest{
				Version: 5, ClientSoftwareName: software, ClientSoftwareVersion: "4.4.0", ClusterID: &cluster, NodeID: node,
			})
			if got := kerr.ErrorForCode(resp.(*kmsg.ApiVersionsResponse).ErrorCode); !errors.Is(got, want) {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
			return conn
		}

		check("a running broker", java, ours, 4, kerr.RebootstrapRequired)
		check("an unknown broker", java, ours, 9, kerr.RebootstrapRequired)

		s.Brokers[3].Kill()
		time.Sleep(3 * time.Second)
		conn := check("a lost broker", java, ours, 4, nil)
		conn.must(s, metadata(12))
		check("another cluster", java, "another", 4, kerr.RebootstrapRequired)
		check("another client", "kgo", ours, 4, kerr.RebootstrapRequired)

		s.Start(4)
		s.Healthy()
		if _, err := conn.request(metadata(12)); err == nil {
			t.Error("the connection stays open after the expected broker has returned")
		}

		heal := bubble.Cut(s.Brokers[2], s.Brokers...)
		time.Sleep(3 * time.Second)
		check("without a majority", java, ours, 4, nil)
		heal()
		s.Healthy()

		s.Stop(4)
		s.Sluice("cluster drain 4 --wait")
		s.Sluice("cluster remove 4")
		time.Sleep(time.Second)
		check("a removed broker", java, ours, 4, nil)
	})
}
