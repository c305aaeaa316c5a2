package mirror

import (
	"context"
	"crypto/tls"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	// httpProbeTimeout need not follow the distance: after it, the first real request finds the mistake, more slowly.
	httpProbeTimeout = time.Second
	// blankLine as a correlation id ends the header of an HTTP request, so that a web server responds at once.
	blankLine = '\r'<<24 | '\n'<<16 | '\r'<<8 | '\n'
)

// rejectHTTP fails if every address of a source is an HTTP port. A Kafka client would wait for its timeouts there,
// because the server waits for the end of a line.
func (s *Service) rejectHTTP(ctx context.Context, m *meta.Mirror) error {
	var secured *tls.Config
	if m.Source.TLS != nil {
		var err error
		if secured, err = keystore.Inline(*m.Source.TLS).ClientConfig(); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, httpProbeTimeout)
	defer cancel()
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID(uses.MirrorClientIDPrefix+m.Name)).
		AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), blankLine)
	for _, address := range m.Source.Brokers {
		if !speaksHTTP(ctx, s.o.Network, secured, address, request) {
			return nil
		}
	}
	return invalidf("the source %.300s is an HTTP port; give the address of its Kafka listener", wording.SomeOf(m.Source.Brokers))
}

func speaksHTTP(ctx context.Context, n network.Network, secured *tls.Config, address string, request []byte) bool {
	conn, err := dial(ctx, n, secured, address)
	if err != nil {
		return false
	}
	defer conn.Close()

	deadline, _ := ctx.Deadline()
	if conn.SetDeadline(deadline) != nil {
		return false
	}
	if _, err := conn.Write(request); err != nil {
		return false
	}

	const status = "HTTP/"
	start := make([]byte, len(status))
	_, err = io.ReadFull(conn, start)
	return err == nil && string(start) == status
}
