package schema

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

type row struct {
	Name   *string           `json:"name"`
	Labels map[string]string `json:"labels"`
	Gated  int32             `json:"gated,omitempty" level:"2"`
	Leaky  bool              `json:"leaky" level:"2"`
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		row   row
		level feature.Level
		want  error
	}{
		{row{Name: new("café \ufffd")}, 1, nil},
		{row{Gated: 1}, 1, kerr.UnsupportedVersion},
		{row{Gated: 1}, 2, nil},
		{row{Name: new("caf\xe9")}, 2, kerr.InvalidRequest},
		{row{Labels: map[string]string{"\xff": ""}}, 2, kerr.InvalidRequest},
		{row{Labels: map[string]string{"": "\xff"}}, 2, kerr.InvalidRequest},
	} {
		if err := Check(reflect.ValueOf([]row{{}, c.row}), c.level); !errors.Is(err, c.want) {
			t.Errorf("%+v at level %d: %v, want %v", c.row, c.level, err, c.want)
		}
	}
}

func TestFields(t *testing.T) {
	for level, want := range map[feature.Level][]string{
		1: {"r.name? string", "r.labels{} string", "r.leaky bool"},
		2: {"r.name? string", "r.labels{} string", "r.gated int32", "r.leaky bool"},
	} {
		if got := Fields("r", reflect.TypeFor[row](), level); !slices.Equal(got, want) {
			t.Errorf("level %d: %q, want %q", level, got, want)
		}
	}
}
