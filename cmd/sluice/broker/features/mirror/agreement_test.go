package mirror

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The brokers are asked in random order, which must not matter.
func TestSettingsNeedTwoBrokers(t *testing.T) {
	for _, c := range []struct {
		described retentions
		want      string
	}{
		{retentions{"1"}, "1"},
		{retentions{"1", "1"}, "1"},
		{retentions{"1", "2"}, ""},
		{retentions{"1", "2", "2"}, "2"},
		{retentions{"1", "2", "3"}, ""},
	} {
		resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}}
		agreed, err := c.described.connect(t).agreedSettings(t.Context(), resources)

		var got string
		if topic := agreed["orders"]; topic != nil {
			got = *topic.Configs[0].Value
		}
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%v: got %q and the error %v, want %q", c.described, got, err, c.want)
		}
	}
}

// retentions is a fake source with the retention.ms that each broker describes. A broker's host name is its index.
type retentions []string

func (r retentions) connect(t *testing.T) source {
	t.Helper()
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		client, server := net.Pipe()
		go r.serve(server, r[address[0]-'0'])
		return client, nil
	}

	// These versions have no tags in their headers.
	versions := new(kversion.Versions)
	versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), 1)
	versions.SetMaxKeyVersion(kmsg.DescribeConfigs.Int16(), 1)

	client, err := kgo.NewClient(kgo.SeedBrokers("0:9092"), kgo.Dialer(dial), kgo.MaxVersions(versions))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)

	if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	return source{client}
}

// serve responds until the client closes the connection.
func (r retentions) serve(conn net.Conn, retention string) {
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}

		key, correlationID := kmsg.Key(binary.BigEndian.Uint16(request)), request[4:8]
		body := r.respond(key, retention).AppendTo(correlationID)
		frame := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
		if _, err := conn.Write(append(frame, body...)); err != nil {
			return
		}
	}
}

func (r retentions) respond(key kmsg.Key, retention string) kmsg.Response {
	if key == kmsg.Metadata {
		metadata := &kmsg.MetadataResponse{Version: 1}
		for i := range r {
			metadata.Brokers = append(metadata.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(i), Host: strconv.Itoa(i), Port: 9092})
		}
		return metadata
	}

	setting := kmsg.DescribeConfigsResponseResourceConfig{Name: "retention.ms", Value: &retention, Source: kmsg.ConfigSourceDynamicTopicConfig}
	topic := kmsg.DescribeConfigsResponseResource{ResourceName: "orders", Configs: []kmsg.DescribeConfigsResponseResourceConfig{setting}}
	return &kmsg.DescribeConfigsResponse{Version: 1, Resources: []kmsg.DescribeConfigsResponseResource{topic}}
}
