package heal

import (
	"encoding/hex"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

func checkRequest[Q comparable](t *testing.T, m host.Method[Q, struct{}], q Q, want string) {
	t.Helper()
	body, err := m.Request.Encode(q)
	if got := hex.EncodeToString(body); err != nil || got != want {
		t.Errorf("method %#x: request %s, %v; want %s", m.ID, got, err, want)
	}
	if got, err := m.Request.Decode(body); err != nil || got != q {
		t.Errorf("method %#x: decoded %+v, %v", m.ID, got, err)
	}
	for _, bad := range [][]byte{nil, body[:len(body)-1], append(body, 0)} {
		if _, err := m.Request.Decode(bad); err == nil {
			t.Errorf("method %#x accepts %d bytes", m.ID, len(bad))
		}
	}
	if body, err := m.Response.Encode(struct{}{}); err != nil || len(body) != 0 {
		t.Errorf("method %#x: response %x, %v", m.ID, body, err)
	}
}

func TestWireFormat(t *testing.T) {
	const replica = "00000000000000000000000000000007" + "00000002" + "0000000000000003"
	topic := [16]byte{15: 7}
	checkRequest(t, methodUnusable, unusableReplica{topic, 2, 3, true}, replica+"01")
	checkRequest(t, methodOverfull, overfullReplica{topic, 2, 3, 4, 5}, replica+"00000004"+"0000000000000005")
}
