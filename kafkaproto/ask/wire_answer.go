package ask

import (
	"encoding/base64"
	"encoding/json"
)

// largeField is the size above which FindRecords sends a key or value as base64, even if it is UTF-8.
const largeField = 64 << 10

// wireAnswer has the JSON form of an Answer. It bypasses Record's JSON methods, whose input and output
// encoding/json scans and copies a second time.
type wireAnswer struct {
	Answer
	Records []recordJSON `json:"records"`
}

func toWire(a *Answer) *wireAnswer {
	w := &wireAnswer{Answer: *a}
	if a.Records != nil {
		w.Records = make([]recordJSON, len(a.Records))
	}
	for i, r := range a.Records {
		r.keyAs, r.valueAs = compactEncoding(r.Key, r.keyAs), compactEncoding(r.Value, r.valueAs)
		w.Records[i] = r.toJSON()
	}
	return w
}

// receivedAnswer is wireAnswer for decoding.
type receivedAnswer struct {
	Answer
	Records []struct {
		recordJSON
		Value receivedValue `json:"value"`
	} `json:"records"`
}

// receivedValue decodes a large value straight from the message, without a copy as a string. Its encoding is not known
// yet, but canonical base64 can be turned back into its text.
type receivedValue struct {
	text    *string
	decoded []byte
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *receivedValue) UnmarshalJSON(b []byte) error {
	if len(b) > largeField && b[0] == '"' {
		if decoded, err := base64.StdEncoding.Strict().AppendDecode(nil, b[1:len(b)-1]); err == nil {
			*v = receivedValue{decoded: decoded}
			return nil
		}
	}
	*v = receivedValue{}
	return json.Unmarshal(b, &v.text)
}

func (w *receivedAnswer) answer() (*Answer, error) {
	a := w.Answer
	if w.Records != nil {
		a.Records = make([]Record, len(w.Records))
	}
	for i := range w.Records {
		j, v := &w.Records[i].recordJSON, w.Records[i].Value
		if v.decoded != nil && j.ValueEncoding != Base64 {
			v = receivedValue{text: new(base64.StdEncoding.EncodeToString(v.decoded))}
		}
		j.Value = v.text
		if err := a.Records[i].fromJSON(j); err != nil {
			return nil, err
		}
		if v.decoded != nil {
			a.Records[i].Value = v.decoded
		}
	}
	return &a, nil
}

// compactEncoding avoids text for a large field. JSON escapes a byte with up to six bytes, so a 20 MB value could
// exceed the 100 MiB that a client reads.
func compactEncoding(field []byte, chosen Encoding) Encoding {
	if chosen == Auto && len(field) > largeField {
		return Base64
	}
	return chosen
}
