package recordjson

import (
	"encoding/base64"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

const base64Encoding = "base64"

// Row is a record as JSON. Bytes that are not UTF-8 are given as base64, and said to be.
type Row struct {
	Topic         string   `json:"topic"`
	Partition     int32    `json:"partition"`
	Offset        int64    `json:"offset"`
	TimestampMs   int64    `json:"timestamp_ms"`
	TimestampType string   `json:"timestamp_type"`
	Key           *string  `json:"key"`
	KeyEncoding   string   `json:"key_encoding,omitempty"`
	Value         *string  `json:"value"`
	ValueEncoding string   `json:"value_encoding,omitempty"`
	Headers       []Header `json:"headers"`
	DeliveryCount int32    `json:"delivery_count,omitempty"` // only in a share group
	Decoded
}

// Decoded marks the parts that were decoded with a schema, and so are not the stored bytes.
type Decoded struct {
	KeyDecoded   bool `json:"key_decoded,omitempty"`
	ValueDecoded bool `json:"value_decoded,omitempty"`
}

// Header is a header of a Row.
type Header struct {
	Key string `json:"key"`
	// KeyBase64 has the bytes of a key that is not UTF-8. Key then has replacement characters.
	KeyBase64 []byte  `json:"key_base64,omitempty"`
	Value     *string `json:"value"`
	Encoding  string  `json:"value_encoding,omitempty"`
}

// RowOf converts a fetched record.
func RowOf(r *kgo.Record) Row {
	row := Row{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
		TimestampMs: r.Timestamp.UnixMilli(), TimestampType: "create", Headers: []Header{},
		DeliveryCount: r.DeliveryCount(),
	}
	if r.Attrs.TimestampType() == 1 {
		row.TimestampType = "append"
	}

	row.Key, row.KeyEncoding = Text(r.Key)
	row.Value, row.ValueEncoding = Text(r.Value)
	for _, h := range r.Headers {
		header := Header{Key: h.Key}
		if !utf8.ValidString(h.Key) {
			header.KeyBase64 = []byte(h.Key)
		}
		header.Value, header.Encoding = Text(h.Value)
		row.Headers = append(row.Headers, header)
	}
	return row
}

// Text returns bytes as a JSON string or null, with the encoding that they need.
func Text(b []byte) (text *string, encoding string) {
	switch {
	case b == nil:
		return nil, ""
	case utf8.Valid(b):
		return new(string(b)), ""
	}
	return new(base64.StdEncoding.EncodeToString(b)), base64Encoding
}
