package member

import (
	"bytes"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

func FuzzRelayed(f *testing.F) {
	f.Add(int32(2), relayed{2, 3, 0x300, []byte("first hop")}.encode())
	f.Add(int32(3), relayed{2, 1, 0x300, []byte("second hop")}.encode())
	f.Add(int32(4), relayed{2, 3, 0x300, []byte("third hop")}.encode())
	f.Add(int32(-1), relayed{2, 1, 0x300, []byte("not a member")}.encode())
	f.Add(int32(2), relayed{2, 1, methodRelay, []byte("nested")}.encode())
	f.Add(int32(2), []byte("short"))
	f.Fuzz(func(t *testing.T, sender int32, b []byte) {
		const self = 1
		r, err := decodeRelayed(self, kafkaproto.NodeID(sender), b)
		if err != nil {
			return
		}
		if sender < 0 || r.method == methodRelay || r.to != self && int32(r.from) != sender || !bytes.Equal(r.encode(), b) {
			t.Errorf("accepted %+v from %d", r, sender)
		}
	})
}
