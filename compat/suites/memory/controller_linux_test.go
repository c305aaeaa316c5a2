package memory

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestControllerListenerLimitsClients(t *testing.T) {
	small, large := encode(&kmsg.ApiVersionsRequest{}), binary.BigEndian.AppendUint32(nil, 1<<20)
	for _, open := range []string{"true", "false"} {
		address := cluster.FreeAddress(t)
		o := capped(512, "")
		o.Address = cluster.FreeAddress(t)
		o.Overrides = append(o.Overrides, "sluice.controller.listener.clients="+open, "process.roles=broker,controller", "node.id=1",
			"controller.listener.names=CONTROLLER", "controller.quorum.voters=1@"+address,
			"listeners=PLAINTEXT://"+o.Address+",CONTROLLER://"+address)
		cluster.Start(t, o)
		served := func(frame []byte) bool {
			conn, err := net.Dial("tcp", address)
			site.Must(t, err)
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(20 * time.Second)) // A stalled frame is closed only after 30 seconds.
			conn.Write(append(frame, small...))
			if _, err = conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the broker waits for the rest of a large anonymous request")
			}
			return err == nil
		}
		if served(small) != (open == "true") || served(large) {
			t.Errorf("with sluice.controller.listener.clients=%s, the wrong requests are served", open)
		}
	}
}
