package batch

import (
	"fmt"
	"iter"
)

// encodedHeaders is the validated headers of a record, still in the payload.
type encodedHeaders struct {
	count int
	bytes []byte // without the count
}

// HeaderCount returns the number of headers in constant time.
func (r *Record) HeaderCount() int { return r.encoded.count + len(r.Headers) }

// AllHeaders iterates over the key and value of each header. A nil value is null.
func (r *Record) AllHeaders() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for p := r.encoded.bytes; len(p) > 0; {
			var key, value []byte
			if key, value, p = nextHeader(p); !yield(key, value) {
				return
			}
		}
		for _, h := range r.Headers {
			if !yield([]byte(h.Key), h.Value) {
				return
			}
		}
	}
}

// HeaderValues iterates over the values of the headers with the given key. A nil value is null.
func (r *Record) HeaderValues(key string) iter.Seq[[]byte] {
	return func(yield func(value []byte) bool) {
		for p := r.encoded.bytes; len(p) > 0; {
			var k, value []byte
			if k, value, p = nextHeader(p); string(k) == key && !yield(value) {
				return
			}
		}
		for _, h := range r.Headers {
			if h.Key == key && !yield(h.Value) {
				return
			}
		}
	}
}

func nextHeader(p []byte) (key, value, rest []byte) {
	key, at := field(p, 0)
	value, at = field(p, at)
	return key, value, p[at:]
}

// maxCopiedHeaders bounds Record.Headers for a compressed batch. An encoded header can take 2
// bytes and compress to almost nothing, while its copy takes 56.
const maxCopiedHeaders = 1 << 16

// copyHeaders moves the headers of the current record of b into Record.Headers.
func (d *decoder) copyHeaders(b Batch) error {
	encoded := d.rec.encoded
	if encoded.count > maxCopiedHeaders && b.Codec() != None {
		return fmt.Errorf("%w of %d headers: a record has %d", ErrTooLarge, maxCopiedHeaders, encoded.count)
	}
	d.rec.encoded = encodedHeaders{}
	for i := range encoded.count {
		var key, value []byte
		key, value, encoded.bytes = nextHeader(encoded.bytes)
		if i == len(d.names) {
			d.names = append(d.names, string(key))
		} else if d.names[i] != string(key) {
			d.names[i] = string(key)
		}
		d.rec.Headers = append(d.rec.Headers, RecordHeader{Key: d.names[i], Value: value})
	}
	return nil
}
