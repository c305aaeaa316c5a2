package console

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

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
	// warning makes the user confirm the change, after seeing the effect. The confirmation is rejected if the warning or
	// the effect differs by then, apart from its notices. A change that calls pin or unchanged replaces that comparison.
	warning string
	effect  []block
	// details follow the effect and are never compared. They hold measurements, which change all the time.
	details []block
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
	backField      = "back-to-form"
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
		return shown, staleError{invalid("the confirmation does not belong to a preview")}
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

// staleError rejects a confirmation. The user gets a new preview with it.
type staleError struct{ error }

func (e staleError) Unwrap() error { return e.error }

func errChanged(subject string) error {
	return staleError{ops.Errorf(ops.Conflict, "the %s has changed since the preview, so nothing was done", subject)}
}

// seal binds a confirmation to the content of its preview, unless the change has pinned something else.
func (c *change) seal(r *request) error {
	if c.pinned != nil {
		return nil
	}

	facts := slices.DeleteFunc(slices.Clone(c.effect), func(b block) bool { return b.kind() == notice{}.kind() })
	encoded, err := json.Marshal(facts)
	if err != nil {
		return err
	}
	return unchanged(r, c, "effect", fmt.Sprintf("%x", sha256.Sum256(append(encoded, c.warning...))))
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

		p, err := d.serve(r)
		if _, stale := errors.AsType[staleError](err); stale {
			return previewAgain(r, open, p, err)
		}
		return p, err
	}
}

// previewAgain puts the current preview on the page of a stale confirmation, or says why the change is no longer possible.
func previewAgain(r *request, open func(*request) (*dialog, error), p *page, stale error) (*page, error) {
	r.http.PostForm.Del(confirmedField)
	d, err := open(r)
	if err != nil {
		return p, err
	}

	r.fill(d.fields)
	c, err := d.plan()
	if err != nil {
		return p, err
	}
	if c.warning != "" && c.seal(r) == nil {
		p.Blocks = d.preview(r, c)
	}
	return p, stale
}

func (d *dialog) serve(r *request) (*page, error) {
	p := &page{Title: d.title, Subtitle: d.about, Crumbs: []link{d.back}, Narrow: true}
	if len(d.fields) > 0 {
		p.add(&form{URL: r.with(), Fields: r.fill(d.fields), Submit: cmp.Or(d.submit, d.title), Cancel: d.back.URL, Style: primary})
		if !r.posted() || r.http.PostForm.Has(backField) {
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

	needsPreview := c.warning != "" || !r.posted()
	if needsPreview || r.confirmed() {
		if err := c.seal(r); err != nil {
			return p, err
		}
	}
	if needsPreview {
		p.Blocks = d.preview(r, c)
		if !r.confirmed() {
			return p, nil
		}
	}
	return d.apply(r, p, c)
}

func (d *dialog) apply(r *request, p *page, c *change) (*page, error) {
	if r.get(typedField) != c.typed {
		return p, invalid("type %s to confirm", c.typed)
	}
	if err := c.apply(); err != nil {
		if c.warning != "" { // apply may have updated the details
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

func (d *dialog) preview(r *request, c *change) []block {
	f := &form{ID: "confirmation", URL: r.with(), Submit: d.title, Cancel: d.back.URL, Style: danger}
	if len(d.fields) > 0 {
		f.Back = backField
	}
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
	return slices.Concat([]block{notice{Tone: warn, Text: c.warning}}, c.effect, c.details, []block{f})
}

// warningText joins the warnings of package ops, which can begin with the name of a setting.
func warningText(warnings []string) string {
	var sentences []string
	for _, w := range warnings {
		sentences = append(sentences, sentence("note: "+w))
	}
	return strings.Join(sentences, " ")
}
