package ask

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFieldMustBeUTF8(t *testing.T) {
	if _, err := New(nil).Find(t.Context(), Query{Topic: "t", Field: "header:caf\xe9"}); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("got %v", err)
	}
}
