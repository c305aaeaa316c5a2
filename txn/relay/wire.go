package relay

import (
	"cmp"
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// pageBytes is the room for descriptions in one response.
const pageBytes = transport.MaxCall - 4<<10

// encode marshals a request. JSON would alter an id that is not UTF-8, so such an id travels as bytes. A broker that
// ignores that field sees the empty id, which never exists.
func (q question) encode() ([]byte, error) {
	if !utf8.ValidString(q.ID) {
		q.ID, q.RawID = "", []byte(q.ID)
	}
	return json.Marshal(q)
}

// page fits a response into one call. If paged is set, the caller asks again for the ids that are left out.
func (a *answer) page(paged bool) error {
	slices.SortFunc(a.Found, func(x, y coordinator.Description) int { return cmp.Compare(x.ID, y.ID) })
	a.RawIDs = make(map[int][]byte)
	size := 0
	if a.Shards != nil {
		size = len(a.Shards.Listed) * len("2147483647,")
	}
	for i, d := range a.Found {
		text, err := json.Marshal(d)
		if err != nil {
			return err
		}
		size += len(text) + 1
		raw := !utf8.ValidString(d.ID)
		if raw {
			size += 2*len(d.ID) + 16
		}
		switch {
		case size > pageBytes && paged && i > 0:
			a.Found, a.More = a.Found[:i], true
			return nil
		case size > pageBytes:
			return kafkaproto.Faultf(kerr.MessageTooLarge,
				"the response exceeds %d bytes at transactional id %q; use `sluice txn` or ask its coordinator", pageBytes, d.ID)
		case raw:
			a.RawIDs[i] = []byte(d.ID)
		}
	}
	return nil
}
