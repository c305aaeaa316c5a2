package coverage

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCheck(t *testing.T) {
	of := func(total int32, listed ...int32) *Shards { return &Shards{Total: total, Listed: listed} }
	for name, c := range map[string]struct {
		responses []*Shards
		failure   error
		want      string
	}{
		"no topic":                   {responses: []*Shards{of(0)}},
		"a shard is listed twice":    {responses: []*Shards{of(3, 0, 1), of(3, 1, 2)}},
		"an older broker":            {responses: []*Shards{of(3, 0), nil}},
		"a gap":                      {responses: []*Shards{of(3, 0, 2), of(3, 2)}, want: "for t-1"},
		"a broker without the topic": {responses: []*Shards{of(2, 0), of(0)}, want: "for t-1"},
		"many gaps":                  {responses: []*Shards{of(50, 1)}, want: "t-0, t-2, t-3, t-4, t-5 and 44 more"},
		"a failed broker":            {responses: []*Shards{of(2, 0)}, failure: io.EOF, want: "t-1: EOF"},
		"a failed and an older one":  {responses: []*Shards{nil}, failure: io.EOF, want: "EOF"},
	} {
		err := Check("t", c.responses, c.failure)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if gap := !errors.Is(err, c.failure); IsGap(err) != gap || kerr.IsRetriable(err) != gap {
			t.Errorf("%s: %v has the wrong kind", name, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte{0, 0, 0, 2, 0, 0, 0, 1})
	f.Add([]byte{0x7f, 0xff, 0xff, 0xff})
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, value []byte) {
		var in, out kmsg.Tags
		in.Set(tag, value)
		s := Read(&in)
		if s == nil {
			return
		}

		s.Put(&out)
		if !reflect.DeepEqual(in, out) {
			t.Errorf("%x is read as %+v", value, s)
		}
		if err := Check("t", []*Shards{s}, nil); int(s.Total) > len(s.Listed) && !IsGap(err) {
			t.Errorf("%+v is accepted", s)
		}
	})
}
