package format

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

func TestParseFrame(t *testing.T) {
	guid := GUID{0: 0xab, 15: 1}
	for _, c := range []struct {
		name         string
		data, header []byte
		id           int32
		guid         GUID
		indexes      []int
		err          error
	}{
		{name: "ID", data: append(AppendID(nil, 7), 0, 'x'), id: 7, indexes: []int{0}},
		{name: "GUID", data: append(AppendIndexes(AppendGUID(nil, guid), []int{1, 200}), 'x'), guid: guid, indexes: []int{1, 200}},
		{name: "header", data: []byte("x"), header: AppendIndexes(AppendGUID(nil, guid), []int{2}), guid: guid, indexes: []int{2}},
		{name: "header without indexes", data: []byte("x"), header: AppendID(nil, 7), id: 7, indexes: []int{0}},
		{name: "empty", err: ErrUnframed},
		{name: "short", data: []byte{0, 0, 0, 1}, err: ErrUnframed},
		{name: "ID zero", data: AppendID(nil, 0), err: ErrUnframed},
		{name: "negative ID", data: AppendID(nil, -1), err: ErrUnframed},
		{name: "bad header", data: AppendID(nil, 7), header: []byte{}, err: ErrHeader},
		{name: "no indexes", data: AppendID(nil, 7), err: ErrIndexes},
		{name: "negative index", data: append(AppendID(nil, 7), 2, 1), err: ErrIndexes},
	} {
		var f Frame
		var indexes Indexes
		var payload []byte
		var err error
		allocations := testing.AllocsPerRun(100, func() {
			if f, err = ParseFrame(c.data, c.header); err == nil {
				indexes, payload, err = f.Protobuf()
			}
		})
		if !errors.Is(err, c.err) || allocations != 0 {
			t.Errorf("%s: error %v, %v allocations", c.name, err, allocations)
		}
		if got := slices.Collect(indexes.All()); err == nil && (f.ID != c.id || f.GUID != c.guid || string(payload) != "x" || !slices.Equal(got, c.indexes)) {
			t.Errorf("%s: got %+v, indexes %v, payload %q", c.name, f, got, payload)
		}
	}
}

// FuzzFrame compares the parser with franz-go's.
func FuzzFrame(f *testing.F) {
	f.Add(AppendIndexes(AppendID(nil, 7), []int{1, 2}))
	f.Add(AppendIndexes(AppendGUID(nil, GUID{1}), []int{0}))
	f.Fuzz(func(t *testing.T, data []byte) {
		frame, err := ParseFrame(data, nil)
		if err != nil {
			return
		}
		var header sr.ConfluentHeader
		id, guid, body, err := header.DecodeIDOrGUID(data)
		if err != nil || id != int(frame.ID) || id == 0 && guid != frame.GUID.String() || !bytes.Equal(body, frame.Body) {
			t.Fatalf("got %+v, want %d %s %x (%v)", frame, id, guid, body, err)
		}
		if indexes, payload, err := frame.Protobuf(); err == nil {
			want, rest, err := header.DecodeIndex(body, MaxDepth)
			if got := slices.Collect(indexes.All()); err != nil || !slices.Equal(got, want) || !bytes.Equal(payload, rest) {
				t.Fatalf("got %v %x, want %v %x (%v)", got, payload, want, rest, err)
			}
		}
	})
}
