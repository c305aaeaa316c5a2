package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxBytes limits the text that ReadFile returns.
const MaxBytes = 32 << 20

// ErrBinary reports a zero byte, which no text contains.
var ErrBinary = errors.New("the file is binary, or UTF-16 without a byte order mark: save it as UTF-8")

// NewReader decodes a stream. It holds bytes back only if the first one can begin a byte order mark.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, new(decoder)) }

// decoder chooses by the first byte, because unicode.BOMOverride waits for three.
type decoder struct{ chosen transform.Transformer }

func (d *decoder) Reset() { d.chosen = nil }

func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	switch {
	case d.chosen != nil:
	case len(src) == 0:
		return 0, 0, nil
	case src[0] == 0xEF || src[0] == 0xFE || src[0] == 0xFF:
		d.chosen = unicode.BOMOverride(transform.Nop)
	default:
		d.chosen = transform.Nop
	}
	return d.chosen.Transform(dst, src, atEOF)
}

// Decode decodes bytes that have already been read.
func Decode(data []byte) string {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(data))) // Neither reader fails.
	return string(text)
}

// Read returns a whole text of at most limit bytes. Its errors quote nothing, because the text may be a secret.
func Read(r io.Reader, limit int) (string, error) {
	text, err := io.ReadAll(io.LimitReader(NewReader(r), int64(limit)+1))
	switch {
	case err != nil:
		return "", err
	case len(text) > limit:
		return "", fmt.Errorf("the file is larger than %d bytes", limit)
	case bytes.IndexByte(text, 0) >= 0:
		return "", ErrBinary
	}
	return string(text), nil
}

// ReadFile returns the text of a file. Its errors name the file.
func ReadFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()

	text, err := Read(file, MaxBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}
