package uses

import (
	"encoding/json"
	"errors"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The file and the response share one encoding, in Kafka's primitive types: a head in JSON as COMPACT_BYTES, and then the
// rows. A row begins with a BOOLEAN that says whether its client follows, or is that of the previous row. Texts are
// COMPACT_STRING, because JSON would change a name that is not UTF-8.

// ErrMalformed means that bytes are no encoded history.
var ErrMalformed = errors.New("malformed client history")

// Encode returns the report as it is sent.
func (r Report) Encode() []byte { return EncodeRows(r, r.Rows) }

// DecodeReport is the inverse of Report.Encode.
func DecodeReport(data []byte) (Report, error) {
	report, rows, err := DecodeRows[Report](data)
	report.Rows = rows
	return report, err
}

// EncodeRows returns a head and its rows. H is a struct that always encodes as JSON.
func EncodeRows[H any](head H, rows []Row) []byte {
	e := NewEncoder(nil, head)
	for i := range rows {
		e.Add(&rows[i])
	}
	return e.Bytes()
}

// Encoder is EncodeRows for a caller that has no list of the rows.
type Encoder struct {
	out      []byte
	previous Client
}

// NewEncoder appends a head to a buffer. H is a struct that always encodes as JSON.
func NewEncoder[H any](buffer []byte, head H) *Encoder {
	text, _ := json.Marshal(head) // See H.
	return &Encoder{out: kbin.AppendCompactBytes(buffer, text)}
}

// Add appends a row, which must have a listener.
func (e *Encoder) Add(row *Row) {
	first := row.Client != e.previous
	out := kbin.AppendBool(e.out, first)
	if first {
		out = appendClient(out, &row.Client)
		e.previous = row.Client
	}

	out = append(out, byte(row.Operation), byte(row.OrCluster), byte(row.Resource.Type))
	out = kbin.AppendCompactBytes(out, []byte(row.Resource.Name))
	for _, flag := range [...]bool{row.Denied, row.Unnamed, row.Records()} {
		out = kbin.AppendBool(out, flag)
	}
	if row.Records() {
		out = kbin.AppendUuid(out, row.TopicID)
	}
	for _, n := range [...]int64{row.FirstMs, row.LastMs, row.IdleMs, row.Bytes, row.BytesPerSec} {
		out = kbin.AppendVarlong(out, n)
	}
	e.out = out
}

// Bytes returns the buffer.
func (e *Encoder) Bytes() []byte { return e.out }

func appendClient(out []byte, c *Client) []byte {
	p := c.Principal
	groups, _ := p.Groups().MarshalJSON() // Encoding strings cannot fail.
	texts := [...]string{p.String(), string(groups), string(p.Aliases()), c.ClientID, c.Software, c.Version, string(c.Host.AsSlice()), c.Listener}
	for _, text := range texts {
		out = kbin.AppendCompactBytes(out, []byte(text))
	}
	for _, flag := range [...]bool{c.Anonymous, c.Cleartext, c.Merged} {
		out = kbin.AppendBool(out, flag)
	}
	return out
}

// DecodeRows is the inverse of EncodeRows.
func DecodeRows[H any](data []byte) (head H, rows []Row, err error) {
	in := kbin.Reader{Src: data}
	if err := json.Unmarshal(in.CompactBytes(), &head); err != nil {
		return head, nil, errors.Join(ErrMalformed, err)
	}

	var who Client
	for len(in.Src) > 0 {
		if in.Bool() {
			who, err = readClient(&in)
		}
		row := Row{Client: who, Access: readAccess(&in)}
		row.Totals = Totals{FirstMs: in.Varlong(), LastMs: in.Varlong(), IdleMs: in.Varlong(), Bytes: in.Varlong(), BytesPerSec: in.Varlong()}
		if err != nil || !in.Ok() || who.Listener == "" || row.IdleMs < 0 {
			return head, nil, ErrMalformed
		}
		rows = append(rows, row)
	}
	return head, rows, nil
}

func readClient(in *kbin.Reader) (c Client, err error) {
	var groups acl.Groups
	name := in.CompactString()
	err = groups.UnmarshalJSON(in.CompactBytes())
	c.Principal = acl.NewPrincipal(name).WithGroups(groups).WithAliases(acl.Aliases(in.CompactString()))
	c.ClientID = in.CompactString()
	c.Software = in.CompactString()
	c.Version = in.CompactString()
	c.Host, _ = netip.AddrFromSlice(in.CompactBytes()) // A merged row has none.
	c.Listener = in.CompactString()
	c.Anonymous = in.Bool()
	c.Cleartext = in.Bool()
	c.Merged = in.Bool()
	return c, err
}

func readAccess(in *kbin.Reader) Access {
	a := Access{
		Operation: acl.Operation(in.Int8()), OrCluster: acl.Operation(in.Int8()),
		Resource: acl.Resource{Type: acl.ResourceType(in.Int8()), Name: in.CompactString()},
		Denied:   in.Bool(), Unnamed: in.Bool(),
	}
	if in.Bool() {
		a.TopicID = kafkaproto.TopicID(in.Uuid())
	}
	return a
}
