package cli

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/recordjson"
)

// printer writes records in the form asked for. It gathers those of one poll and writes them at once.
type printer struct {
	e      *env
	buf    bytes.Buffer
	line   []byte
	format *formatter
	indent string

	decoder recordDecoder
}

func newPrinter(e *env, o *consumeFlags) (*printer, error) {
	decoder, err := o.decode.open(e, o.format)
	if err != nil {
		return nil, err
	}
	p := &printer{e: e, decoder: decoder}
	switch o.form {
	case formJSON:
		p.indent = "  "
	case formLines:
	default:
		p.format, err = newFormatter(o.format, o.null, isTerminal(e.stdout))
		if err == nil && e.records.Format != nil {
			p.format.steps = append(p.format.steps[:0], e.records.Format)
		}
		return p, err
	}
	return p, nil
}

func (p *printer) add(fp *kgo.FetchPartition, r *kgo.Record) error {
	key, value := r.Key, r.Value
	if err := p.decoder.decode(r); err != nil {
		return err
	}
	if p.format == nil {
		row := recordjson.RowOf(r)
		row.KeyDecoded = !bytes.Equal(key, r.Key)
		row.ValueDecoded = !bytes.Equal(value, r.Value)
		return writeJSON(&p.buf, row, p.indent)
	}
	p.line = p.format.append(p.line[:0], fp, r)
	_, err := p.buf.Write(p.line)
	return err
}

func (p *printer) flush() error {
	if p.buf.Len() == 0 {
		return nil
	}
	_, err := p.e.stdout.Write(p.buf.Bytes())
	p.buf.Reset()
	return err
}
