package kafkatools

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

const producerFlags = connectionFlags + ` topic= command-property=* reader-property=* compression-codec=?gzip
	request-required-acks= max-block-ms= timeout= sync
	broker-list>bootstrap-server producer.config>command-config producer-property>command-property property>reader-property`

func produce(c *call) error {
	if err := c.require("topic"); err != nil {
		return err
	}
	format, err := c.lineFormat()
	if err != nil {
		return err
	}
	properties, err := c.properties()
	if err != nil {
		return err
	}

	for flag, key := range map[string]string{
		"compression-codec": "compression.type", "request-required-acks": "acks", "max-block-ms": "max.block.ms", "timeout": "linger.ms",
	} {
		if c.has(flag) {
			properties[key] = c.get(flag)
		}
	}
	if c.has("sync") { // sluice produce always keeps the order, and stops at the first error.
		properties["linger.ms"] = "0"
	}
	// Kafka's tool replaces the serializers too. Writes are idempotent whenever acks allows it.
	take(properties, "key.serializer")
	take(properties, "value.serializer")

	to, err := c.connection(properties)
	if err != nil {
		return err
	}
	if err := c.Admin(to, func(context.Context, *ops.Client) error { return nil }); err != nil {
		return err
	}

	err = c.Command(to, []string{"produce", "--", c.get("topic")}, Records{Parse: format.parser})
	if err != nil && strings.Contains(err.Error(), "--max-message-bytes") {
		return fmt.Errorf("%w; this command takes that flag as --command-property max.request.size=BYTES", err)
	}
	return err
}

// formatProperties are the values of --reader-property or --formatter-property. Reading one removes it.
type formatProperties map[string]string

func (p formatProperties) text(key, otherwise string) string {
	defer delete(p, key)
	if value, ok := p[key]; ok {
		return value
	}
	return otherwise
}

func (p formatProperties) isTrue(key, otherwise string) bool {
	return strings.EqualFold(strings.TrimSpace(p.text(key, otherwise)), "true")
}

// unread returns an error if a property is left.
func (p formatProperties) unread() error {
	if len(p) == 0 {
		return nil
	}
	return usagef("the property %s is not supported", slices.Min(slices.Collect(maps.Keys(p))))
}

// lineFormat is the format of Kafka's LineMessageReader: headers, a key and a value.
type lineFormat struct {
	// A part is absent if the text that ends it is nil.
	afterHeaders, afterKey        []byte
	betweenHeaders, afterHeaderID []byte
	null                          *string
	lenient                       bool
}

func (c *call) lineFormat() (lineFormat, error) {
	given, err := c.pairs("reader-property")
	if err != nil {
		return lineFormat{}, err
	}

	p := formatProperties(given)
	f := lineFormat{
		afterHeaders: []byte(p.text("headers.delimiter", "\t")), afterKey: []byte(p.text("key.separator", "\t")),
		betweenHeaders: []byte(p.text("headers.separator", ",")), afterHeaderID: []byte(p.text("headers.key.separator", ":")),
		lenient: p.isTrue("ignore.error", "false"),
	}
	if _, ok := p["null.marker"]; ok {
		f.null = new(p.text("null.marker", ""))
	}
	if !p.isTrue("parse.headers", "false") {
		f.afterHeaders = nil
	}
	if !p.isTrue("parse.key", "false") {
		f.afterKey = nil
	}
	return f, p.unread()
}

func (f lineFormat) parser(in io.Reader) func() (*kgo.Record, error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, math.MaxInt32)
	number := 0
	return func() (*kgo.Record, error) {
		if !lines.Scan() {
			return nil, cmp.Or(lines.Err(), io.EOF)
		}

		number++
		r, err := f.parse(append([]byte{}, lines.Bytes()...)) // An empty line is an empty value, not null.
		if err != nil {
			return nil, fmt.Errorf("%w found on line number %d", err, number)
		}
		return r, nil
	}
}

// Scripts search for Kafka's texts.
const (
	noHeadersDelimiter = "No headers delimiter"
	noHeaderSeparator  = "No header key separator"
	noKeySeparator     = "No key separator"
)

func (f lineFormat) parse(line []byte) (*kgo.Record, error) {
	headers, line, ok := f.cut(line, f.afterHeaders)
	if !ok {
		return nil, errors.New(noHeadersDelimiter) //nolint:staticcheck // Kafka's text.
	}
	key, value, ok := f.cut(line, f.afterKey)
	if !ok {
		return nil, errors.New(noKeySeparator) //nolint:staticcheck // Kafka's text.
	}

	r := &kgo.Record{Key: f.orNull(key), Value: f.orNull(value)}
	if f.orNull(headers) == nil {
		return r, nil
	}
	for header := range bytes.SplitSeq(headers, f.betweenHeaders) {
		id, value, ok := bytes.Cut(header, f.afterHeaderID)
		if !ok && !f.lenient {
			return nil, errors.New(noHeaderSeparator) //nolint:staticcheck // Kafka's text.
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(id), Value: f.orNull(value)})
	}
	return r, nil
}

// cut returns the part before end, which is nil if it is absent, and the rest.
func (f lineFormat) cut(line, end []byte) (part, rest []byte, ok bool) {
	if end == nil {
		return nil, line, true
	}
	if part, rest, ok = bytes.Cut(line, end); ok {
		return part, rest, true
	}
	return nil, line, f.lenient
}

func (f lineFormat) orNull(text []byte) []byte {
	if f.null != nil && string(text) == *f.null {
		return nil
	}
	return text
}
