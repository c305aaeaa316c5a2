package cli

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// binaryVerb matches the format verbs whose fields may contain any byte.
var binaryVerb = regexp.MustCompile(`%[KVT]|\{(big|little|byte)`)

// textInput wraps line-oriented input, to normalize it or to warn of what --normalize would change.
func (e *env) textInput(o *produceFlags) (io.Reader, error) {
	layout := readLayout(o.format)
	text := unescape(o.delim)
	if o.format != "" {
		text = strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(layout)
	}
	if !strings.HasSuffix(text, "\n") || strings.Count(text, "\n") > 1 || strings.Contains(text, "\r") || binaryVerb.MatchString(layout) {
		if o.normalize {
			return nil, usagef(`--normalize needs one record per line: end -f or -D with \n, and use no \r or length fields`)
		}
		return e.stdin, nil
	}
	var in io.Reader = bufio.NewReaderSize(e.stdin, 64<<10)
	if o.normalize {
		in = textfile.NewReader(in)
	}
	return &textReader{
		in: in, normalize: o.normalize, line: 1, previous: '\n',
		blankIsValue: o.keyDelim == "" && strings.Count(layout, "%") <= 1,
		warn: func(line int, finding string) {
			e.warn("line %d of the input %s; it is sent unchanged unless you add --normalize", line, finding)
		},
	}, nil
}

// endLastLine supplies the line end that a text format requires, if the input's last line has none.
func endLastLine(in io.Reader, layout string) io.Reader {
	text := strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(layout)
	if !strings.HasSuffix(text, "\n") || binaryVerb.MatchString(layout) {
		return in
	}
	r := &lastLineReader{in: in, end: "\n"}
	if strings.HasSuffix(text, "\r\n") {
		r.end = "\r\n"
	}
	return r
}

type lastLineReader struct {
	in   io.Reader
	end  string
	open bool // the last line has begun and not ended
}

// Read implements io.Reader.
func (r *lastLineReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if n > 0 {
		r.open = p[n-1] != '\n'
	}
	if errors.Is(err, io.EOF) && r.open {
		r.in, r.open = strings.NewReader(r.end), false
		return n, nil
	}
	return n, err
}

// textReader passes its input through unchanged and warns once of each kind of editor artifact. With normalize it
// drops blank lines, and turns CRLF and CR into LF.
type textReader struct {
	in           io.Reader
	normalize    bool
	blankIsValue bool
	warn         func(line int, finding string)

	started, warnedCR, warnedBlank bool
	line                           int
	previous                       byte
}

// Read implements io.Reader.
func (r *textReader) Read(p []byte) (int, error) {
	for {
		n, err := r.in.Read(p)
		if !r.normalize {
			r.inspect(p[:n])
			return n, err
		}
		if n = r.rewrite(p[:n]); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}

func (r *textReader) inspect(p []byte) {
	if !r.started && textfile.Decode(p) != string(p) {
		r.warn(1, "starts with a byte order mark (BOM)")
	}
	r.started = true

	for part := range bytes.Lines(p) {
		if !r.warnedCR && bytes.IndexByte(part, '\r') >= 0 {
			r.warnedCR = true
			r.warn(r.line, "has a carriage return (CRLF or CR line ending)")
		}
		if part[0] == '\n' && r.previous == '\n' && !r.blankIsValue && !r.warnedBlank {
			r.warnedBlank = true
			r.warn(r.line, "is blank")
		}
		if r.previous = part[len(part)-1]; r.previous == '\n' {
			r.line++
		}
	}
}

// rewrite normalizes p in place and returns its new length.
func (r *textReader) rewrite(p []byte) int {
	out := p[:0]
	for _, b := range p {
		if b == '\r' {
			b = '\n'
		}
		if b != '\n' || r.previous != '\n' {
			out = append(out, b)
		}
		r.previous = b
	}
	return len(out)
}

// warnOfSpreadsheet wraps a record source. It warns once of each sign that -K does not split the input as intended.
func (e *env) warnOfSpreadsheet(o *produceFlags, next func() (*kgo.Record, error)) func() (*kgo.Record, error) {
	delimiter := unescape(o.keyDelim)
	csv := delimiter == "," || delimiter == ";" || delimiter == "\t"
	number, warned := 0, map[string]bool{}
	warnIf := func(found bool, finding string) {
		if found && !warned[finding] {
			warned[finding] = true
			e.warn("record %d %s", number, finding)
		}
	}
	return func() (*kgo.Record, error) {
		r, err := next()
		if err != nil {
			return nil, err
		}
		number++
		warnIf(delimiter != "" && r.Key == nil && len(r.Value) > 0, "has no -K delimiter, so it is sent without a key")
		warnIf(csv && (bytes.HasPrefix(r.Key, []byte(`"`)) || bytes.HasPrefix(r.Value, []byte(`"`))),
			"has a quoted field; CSV quoting is not decoded, so the quotes are sent too")
		warnIf(o.normalize && o.format == "" && (!utf8.Valid(r.Key) || !utf8.Valid(r.Value)),
			"is not UTF-8 and keeps its encoding; save the file as UTF-8, or convert it with iconv")
		return r, nil
	}
}
