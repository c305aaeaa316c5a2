package console

import (
	"cmp"
	"encoding/json"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// dialog is a form that changes the cluster. Without fields it opens at the preview.
type dialog struct {
	title, about string
	back         link
	fields       []field
	submit       string // the form's button; the title by default
	// plan validates the fields. It must not change anything.
	plan func() (*change, error)
}

// change is a validated operation.
type change struct {
	// warning makes the user confirm the change, after seeing the effect.
	warning string
	effect  []block
	// obstacle explains the error that plan returns with this change.
	obstacle []block
	// typed is a name that the user must type to confirm.
	typed string
	// secrets are asked for with the confirmation, so that no page has to carry them.
	secrets []field
	// pinned is set by pin.
	pinned []byte

	apply func() error
	// done is shown on the page at next, or at dialog.back. apply may set both.
	done, next string
	// result, if apply sets it, is shown instead of that page, because no page keeps it.
	result []block
}

const (
	confirmedField = "confirmed"
	typedField     = "typed"
)

func (r *request) confirmed() bool { return r.http.PostForm.Has(confirmedField) }

// pin carries a value from the preview to the confirmation, which receives the previewed value instead of the current one.
func pin[T any](r *request, c *change, current T) (shown T, err error) {
	if !r.confirmed() {
		c.pinned, err = json.Marshal(current)
		return current, err
	}
	c.pinned = []byte(r.get(confirmedField))
	if json.Unmarshal(c.pinned, &shown) != nil {
		return shown, invalid("the confirmation does not belong to a preview")
	}
	return shown, nil
}

// unchanged rejects a confirmation if the state differs from that of the preview.
func unchanged(r *request, c *change, subject, state string) error {
	shown, err := pin(r, c, state)
	if err == nil && shown != state {
		return errChanged(subject)
	}
	return err
}

func errChanged(subject string) error {
	return ops.Errorf(ops.Conflict, "the %s has changed since the preview, so nothing was done", subject)
}

// serveDialog leads from the form through the preview to the change.
func serveDialog(open func(*request) (*dialog, error)) handler {
	return func(r *request) (*page, error) {
		if r.console.o.ReadOnly {
			return nil, ops.Errorf(ops.Denied, "the console is read-only (sluice.http.read.only)")
		}
		d, err := open(r)
		if err != nil {
			return nil, err
		}
		p := &page{Title: d.title, Subtitle: d.about, Crumbs: []link{d.back}, Narrow: true}
		if len(d.fields) > 0 {
			p.add(&form{URL: r.with(), Fields: r.fill(d.fields), Submit: cmp.Or(d.submit, d.title), Cancel: d.back.URL, Style: primary})
			if !r.posted() {
				return p, nil
			}
		}
		c, err := d.plan()
		if err != nil {
			if c != nil {
				p.Blocks = append(c.obstacle, p.Blocks...)
			}
			return p, err
		}
		if c.warning != "" || !r.posted() {
			if p.Blocks = d.preview(r, c); !r.confirmed() {
				return p, nil
			}
		}
		if r.get(typedField) != c.typed {
			return p, invalid("type %s to confirm", c.typed)
		}
		if err := c.apply(); err != nil {
			if c.warning != "" { // apply may have updated the effect
				p.Blocks = d.preview(r, c)
			}
			return p, err
		}
		if c.result != nil {
			p.Blocks = append([]block{notice{Tone: good, Text: c.done}}, c.result...)
			return p, nil
		}
		r.setCookie(flashCookie, shorten(c.done, 500))
		return r.redirect(cmp.Or(c.next, d.back.URL))
	}
}

func (d *dialog) preview(r *request, c *change) []block {
	f := &form{ID: "confirmation", URL: r.with(), Submit: d.title, Cancel: d.back.URL, Style: danger}
	f.Fields = []field{{Name: confirmedField, Type: hidden, Value: string(c.pinned)}}
	for _, sent := range d.fields {
		if sent.Type != password {
			f.Fields = append(f.Fields, field{Name: sent.Name, Type: hidden, Value: sent.Value})
		}
	}
	f.Fields = append(f.Fields, c.secrets...)
	if c.typed != "" {
		f.Fields = append(f.Fields, field{Name: typedField, Label: "Type " + c.typed + " to confirm", Required: true})
	}
	return append(append([]block{notice{Tone: warn, Text: c.warning}}, c.effect...), f)
}
