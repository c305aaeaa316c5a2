package decode

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

func FuzzGroupRecord(f *testing.F) {
	for _, c := range []struct {
		key, value []byte
		part       schemas.Part
		want       string
	}{
		{[]byte("\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x00"), nil, schemas.Key, `{"type":"offset commit","group":"g","topic":"t","partition":0}`},
		{[]byte("\x00\x05\x00\x01g\x00\x01m"), nil, schemas.Key, `{"type":"consumer group member","group":"g","member":"m"}`},
		{[]byte("\x00\x63\x00\x01g"), nil, schemas.Key, ""},
		{[]byte("\x00\x02\x00\x01g"), nil, schemas.Value, ""},
		{[]byte("\x00\x07\x00\x01g\x00\x01m"), []byte{0, 0, 1, 0}, schemas.Value, `{"assigned":[]}`},
		{[]byte("\x00\x07\x00\x01g\x00\x01m"), []byte{0, 0, 1}, schemas.Value, ""},
		{[]byte("\x00\x0f\x00\x01g"), []byte{0, 0, 1, 1, 1, 0}, schemas.Value, ""},
		{
			[]byte("\x00\x02\x00\x01g"), (&kmsg.GroupMetadataValue{Version: 3, ProtocolType: "consumer", Generation: 4}).AppendTo(nil),
			schemas.Value, `{"protocol_type":"consumer","generation":4,"protocol":null,"leader":null,"members":[]}`,
		},
	} {
		if v, _ := GroupRecord(c.key, c.value, c.part); v.Text != c.want {
			f.Errorf("%q: got %s, want %s", c.key, v.Text, c.want)
		}
		f.Add(c.key, c.value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
			if v, ok := GroupRecord(key, value, part); ok && !json.Valid([]byte(v.Text)) {
				t.Errorf("not JSON: %q", v.Text)
			}
		}
	})
}
