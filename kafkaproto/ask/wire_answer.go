package ask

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

func (w *wireAnswer) answer() (*Answer, error) {
	a := w.Answer
	if w.Records != nil {
		a.Records = make([]Record, len(w.Records))
	}
	for i := range w.Records {
		if err := a.Records[i].fromJSON(&w.Records[i]); err != nil {
			return nil, err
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
