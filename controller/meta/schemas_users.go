package meta

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// chargeKey names a definition by its context and id, a version by its subject and number, or else the settings of a subject.
type chargeKey struct {
	Name    string `json:"name,omitempty"`
	ID      int32  `json:"id,omitempty"`
	Version int32  `json:"version,omitempty"`
}

func (a chargeKey) compare(b chargeKey) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Version, b.Version))
}

// schemaCharge counts an entry of the registry towards the limit of the user who stored it. One without a user ends the charge.
type schemaCharge struct {
	Of    chargeKey `json:"of"`
	User  string    `json:"user,omitempty"`
	Bytes int64     `json:"bytes,omitempty"`
}

func (s *Schemas) putCharge(c schemaCharge) {
	add := func(user string, n int64) {
		used, _ := treeGet(s.usage, user)
		if s.usage = treeDelete(s.usage, user); used+n != 0 {
			s.usage = treeSet(s.usage, user, used+n)
		}
	}
	if old, ok := treeGet(s.charges, c.Of); ok {
		s.charges = treeDelete(s.charges, c.Of)
		add(old.User, -old.Bytes)
	}
	if c.User != "" {
		s.charges = treeSet(s.charges, c.Of, c)
		add(c.User, c.Bytes)
	}
}

// chargesFor returns the charges for a user's record. A version keeps its charge when it is updated.
func (s *Schemas) chargesFor(r *schemasRecord, user string) (charges []schemaCharge) {
	charge := func(of chargeKey, bytes int64) {
		if user != "" && bytes > 0 {
			charges = append(charges, schemaCharge{of, user, bytes})
		} else if _, ok := treeGet(s.charges, of); ok {
			charges = append(charges, schemaCharge{Of: of})
		}
	}
	for _, d := range r.Schemas {
		charge(chargeKey{Name: d.Context, ID: d.ID}, d.size())
	}
	for _, v := range r.Removed {
		charge(chargeKey{Name: v.Subject, Version: v.Version}, 0)
	}
	for _, v := range r.Versions {
		if _, exists := treeGet(s.versions, v.key()); !exists {
			charge(chargeKey{Name: v.Subject, Version: v.Version}, v.size())
		}
	}
	for _, settings := range r.Settings {
		charge(chargeKey{Name: settings.Subject}, settings.size())
	}
	return charges
}

// EachCharge calls fn for every entry that counts towards the limit of a user. The subject is "" for a definition.
func (s *Schemas) EachCharge(fn func(user, subject string, bytes int64)) {
	for c := range treeAll(s.charges) {
		if c.Of.ID > 0 {
			c.Of.Name = ""
		}
		fn(c.User, c.Of.Name, c.Bytes)
	}
}

func (s *Schemas) userOf(d *Schema) string {
	c, _ := treeGet(s.charges, chargeKey{Name: d.Context, ID: d.ID})
	return c.User
}

// limitUser fails if a change has taken its user past the limit, and purging that user's hidden definitions does not help.
func (e *execution) limitUser(before *Schemas, img *Image, c ChangeSchemas) error {
	old, _ := treeGet(before.usage, c.User)
	exceeds := func() bool {
		used, _ := treeGet(img.schemas.usage, c.User)
		return used > max(c.UserLimit, old)
	}
	if exceeds() {
		if err := e.purgeUnread(img, func(d *Schema) bool { return img.schemas.userOf(d) == c.User }); err != nil {
			return err
		}
	}
	if exceeds() {
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s has stored %d bytes in the schema registry, and this change exceeds the limit of %d: "+
			"%s, or raise sluice.schema.registry.user.max.bytes", c.User, old, c.UserLimit, purgeRemedy)
	}
	return nil
}

// purgeSelected purges the hidden definitions that an operator has selected, even if a filter or an index may need them.
// It also ends the charges for what remains of purged definitions.
func (e *execution) purgeSelected(s *Schemas, c ChangeSchemas) {
	selected := func(d *Schema) bool {
		return d.ID >= c.PurgeFrom && d.ID <= c.PurgeTo && (c.PurgeUser == "" || s.userOf(d) == c.PurgeUser)
	}
	r := schemasRecord{Schemas: s.purgeable(selected)}
	r.Charges = s.chargesFor(&r, "")
	for d := range treeAll(s.byID) {
		if d.Purged && s.userOf(d) != "" && selected(d) {
			r.Charges = append(r.Charges, schemaCharge{Of: chargeKey{Name: d.Context, ID: d.ID}})
		}
	}
	e.emit(r)
}
