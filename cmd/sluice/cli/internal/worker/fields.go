package worker

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxFieldBytes bounds the encoded names and values of a job's key and headers. Systems and web servers limit them.
const maxFieldBytes = 64 << 10

// fields yields what describes a job. A name has only letters, digits and "-", and never starts with a header's name.
func (j Job) fields(asciiOnly bool) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		all := [][2]string{
			{"Topic", j.Topic}, {"Partition", strconv.Itoa(int(j.Partition))}, {"Offset", strconv.FormatInt(j.Offset, 10)},
			{"Delivery-Count", strconv.Itoa(j.Deliveries)}, {"Timestamp", strconv.FormatInt(j.Timestamp.UnixMilli(), 10)},
		}
		if j.Key != nil {
			all = append(all, [2]string{"Key", encode(j.Key, asciiOnly)})
		}
		if j.Value == nil {
			all = append(all, [2]string{"Null-Value", "true"})
		}
		for _, h := range j.Headers {
			all = append(all, [2]string{"Header-" + strings.Map(nameRune, h.Key), encode(h.Value, asciiOnly)})
		}
		for _, f := range all {
			if !yield(f[0], f[1]) {
				return
			}
		}
	}
}

func (j Job) checkSize(asciiOnly bool) error {
	size := 0
	for name, value := range j.fields(asciiOnly) {
		size += len(name) + len(value)
	}
	if size > maxFieldBytes {
		return fmt.Errorf("its key and headers take %d bytes, and the limit is %d", size, maxFieldBytes)
	}
	return nil
}

func nameRune(r rune) rune {
	if r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
		return r
	}
	return '-'
}

// encode percent-encodes "%", what is not printable UTF-8, and spaces at either end, which HTTP would drop.
func encode(b []byte, asciiOnly bool) string {
	var out strings.Builder
	for i := 0; i < len(b); {
		r, size := utf8.DecodeRune(b[i:])
		if r == '%' || r == utf8.RuneError || !unicode.IsPrint(r) || asciiOnly && (size > 1 || r == ' ' && (i == 0 || i == len(b)-1)) {
			for _, c := range b[i : i+size] {
				fmt.Fprintf(&out, "%%%02X", c)
			}
		} else {
			out.WriteRune(r)
		}
		i += size
	}
	return out.String()
}
