package hosttest

import (
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

// Golden fails unless a value encodes to the released bytes, and those decode to the value.
func Golden[T any](t *testing.T, c host.Codec[T], value T, released string) {
	t.Helper()
	if got, err := c.Encode(value); err != nil || string(got) != released {
		t.Errorf("%T encodes to %#q, %v; want %#q", value, got, err, released)
	}
	if got, err := c.Decode([]byte(released)); err != nil || !reflect.DeepEqual(got, value) {
		t.Errorf("%#q decodes to %+v, %v; want %+v", released, got, err, value)
	}
}
