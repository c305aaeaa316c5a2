package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/format"
)

// State is one state of the registry.
type State struct {
	Schemas *meta.Schemas
	// Compile returns the parsed form of a registered definition.
	Compile func(*meta.Schemas, *meta.Schema) (*format.Schema, error)
	// Admit, if set, is called before a definition is parsed or taken from the cache. Its error ends that work.
	Admit func(*meta.Schema) error
	// Following names the topic that the registry follows. It is then read-only.
	Following string
	// JavaScript is true if the request comes from Confluent's JavaScript client, which does not count map entries.
	JavaScript bool
	// ByMeaning is true from feature level 8, at which all brokers take the same spellings for one schema.
	ByMeaning bool
}

func (s State) admit(d *meta.Schema) error {
	if s.Admit == nil {
		return nil
	}
	return s.Admit(d)
}

// Parsed returns the parsed form of a registered definition.
func (s State) Parsed(d *meta.Schema) (*format.Schema, error) {
	if err := s.admit(d); err != nil {
		return nil, err
	}
	return s.Compile(s.Schemas, d)
}

func (s State) parseNew(d *meta.Schema) (*format.Schema, error) {
	if err := s.admit(d); err != nil {
		return nil, err
	}
	return catalog.Parse(s.Schemas, d)
}

// Entry is a schema as requests, responses and the records of a _schemas topic hold it.
type Entry struct {
	Subject    string      `json:"subject,omitempty"`
	Version    int32       `json:"version,omitempty"`
	ID         int32       `json:"id,omitempty"`
	GUID       string      `json:"guid,omitempty"`
	Type       string      `json:"schemaType"`
	References []Reference `json:"references,omitempty"`
	Metadata   *Metadata   `json:"metadata,omitempty"`
	RuleSet    *RuleSet    `json:"ruleSet,omitempty"`
	Schema     string      `json:"schema"`
	Deleted    bool        `json:"deleted,omitempty"`
}

// Reference names a version that a schema depends on.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// EntryOf returns the entry of a definition, without a subject.
func EntryOf(d *meta.Schema) Entry {
	e := Entry{
		ID: d.ID, GUID: d.GUID.String(), Type: d.Type, Schema: d.Text,
		Metadata: restored[Metadata](d.Metadata), RuleSet: restored[RuleSet](d.RuleSet),
	}
	for _, r := range d.References {
		e.References = append(e.References, Reference{r.Name, r.Subject, r.Version})
	}
	return e
}

// Definition returns the definition of a version.
func (s State) Definition(v meta.SubjectVersion) *meta.Schema {
	return s.Schemas.ByID(v.Context(), v.ID)
}

// Entry returns the entry of a version.
func (s State) Entry(v meta.SubjectVersion) Entry {
	e := EntryOf(s.Definition(v))
	e.Subject, e.Version, e.Deleted = v.Subject, v.Version, v.Deleted
	return e
}

// maxContractBytes limits the metadata and the rule set of a schema together, and a subject's configuration.
const maxContractBytes = 256 << 10

// candidate is a definition that is not registered yet.
type candidate struct {
	meta.Schema
	parsed     *format.Schema // nil if the text cannot be parsed
	normalized string         // the normal form
	// objection is the error for a text that is accepted only if the registry has it already.
	objection error
	// sent is the parsed form of the request. It differs from parsed only if skipsEntries is true.
	sent         *format.Schema
	skipsEntries bool
	normalize    bool
	// sentText is the text of the request. meaning is empty below feature level 8, and for Protobuf.
	sentText, meaning string
	// byMeaning also matches other spellings. See readings.
	byMeaning bool
	// indexed are the GUIDs under which equal definitions may have been stored, at any feature level.
	indexed []meta.SchemaGUID
}

// readings returns the ways to compare a candidate, in the order in which releases have added them. The first that finds
// a version decides, so each text keeps its id although several registered texts have one meaning.
func (s State) readings(c *candidate) (all []*candidate) {
	if c.parsed != nil && c.sent.RenamesEntries() { // It was only compared as text.
		unparsed := *c
		unparsed.Text, unparsed.parsed = c.sentText, nil
		s.identify(&unparsed)
		all = append(all, &unparsed)
	}
	if all = append(all, c); s.ByMeaning && c.parsed != nil {
		respelled := *c
		respelled.byMeaning = true
		all = append(all, &respelled)
	}
	return all
}

// definitionOf converts an entry. It pins each reference to a version and an id, where that version exists.
func (s State) definitionOf(context string, e *Entry) meta.Schema {
	d := meta.Schema{
		Context: context, Type: cmp.Or(e.Type, string(format.Avro)), Text: e.Schema,
		Metadata: stored(mergeMetadata(e.Metadata)), RuleSet: stored(mergeRules(e.RuleSet)),
	}
	for _, r := range e.References {
		ref := meta.SchemaReference{Name: r.Name, Subject: r.Subject, Version: r.Version}
		if v, err := s.Version(d.Target(ref).Subject, r.Version, r.Version != Latest); err == nil {
			ref.Version, ref.ID = v.Version, v.ID
		}
		d.References = append(d.References, ref)
	}
	return d
}

// checkRequest rejects what no mode accepts.
func checkRequest(d *meta.Schema) error {
	switch {
	case strings.TrimSpace(d.Text) == "":
		return Errorf(InvalidSchema, `Invalid schema: the field "schema" is empty. Send the schema as a JSON string.`)
	case len(d.Text) > format.MaxSchemaBytes:
		return Errorf(TooLarge, "The schema has %d bytes, and the limit is 1 MiB.", len(d.Text))
	case len(d.Metadata)+len(d.RuleSet) > maxContractBytes:
		return Errorf(TooLarge, "The metadata and the rule set exceed the limit of %d KiB.", maxContractBytes>>10)
	case len(d.References) > format.MaxReferences:
		return Errorf(InvalidSchema, "Invalid schema: it has %d references, and the limit is %d.", len(d.References), format.MaxReferences)
	}
	if _, err := format.ParseType(d.Type); err != nil {
		return Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	for _, r := range d.References {
		switch {
		case r.Name == "" || len(r.Name) > maxSubjectBytes:
			return Errorf(InvalidSchema, "Invalid schema: a reference needs a name of 1 to %d bytes.", maxSubjectBytes)
		case r.ID == 0:
			return Errorf(InvalidSchema, "Invalid schema: reference %.200q names version %d of subject %.260q, which does not exist. "+
				"Register that schema first.", r.Name, r.Version, r.Subject)
		}
	}
	return nil
}

// parse returns the candidate of a request, with the text that the registry would store. normalize is the request's flag.
func (s State) parse(subject string, e *Entry, normalize bool) (*candidate, error) {
	context, _ := Split(subject)
	c := &candidate{Schema: s.definitionOf(context, e), sentText: e.Schema}
	if err := checkRequest(&c.Schema); err != nil {
		return nil, err
	}
	var err error
	if c.sent, err = s.parseNew(&c.Schema); errors.Is(err, format.ErrTooLarge) {
		return nil, Errorf(TooLarge, "Invalid schema: %v", err)
	}
	if c.parsed = c.sent; err == nil {
		// Java's serializer stops counting map entries when it asks for normalization.
		c.skipsEntries = c.sent.IsDescriptor() && s.JavaScript || !c.sent.IsDescriptor() && normalize
		if text := c.sent.MapsLast(); c.skipsEntries && text != "" && c.sent.Flaw() == nil {
			c.Text = text
			c.parsed, err = s.parseNew(&c.Schema)
		}
	}
	if err == nil {
		c.Text, c.normalized, err = c.parsed.Canonical(), c.parsed.NormalForm(), c.parsed.Flaw()
	}
	if c.normalize = normalize || s.Config(subject).normalizes(); c.normalize && c.parsed != nil {
		c.Text, c.References = c.parsed.Normalized(), sortedReferences(c.References)
	}
	if err != nil {
		c.objection = Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	s.identify(c)
	return c, checkRequest(&c.Schema)
}

func sortedReferences(references []meta.SchemaReference) []meta.SchemaReference {
	return slices.Compact(slices.SortedFunc(slices.Values(references), func(a, b meta.SchemaReference) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	}))
}

// identify sets the GUIDs.
func (s State) identify(c *candidate) {
	c.GUID, c.NormalGUID = guidOf(&c.Schema), meta.SchemaGUID{}
	if c.indexed = []meta.SchemaGUID{c.GUID}; c.parsed == nil {
		return
	}
	if s.ByMeaning && c.meaning == "" {
		c.meaning = c.parsed.Meaning()
	}
	normal := c.Schema
	normal.References = sortedReferences(c.References)
	for _, normal.Text = range []string{c.normalized, cmp.Or(c.meaning, c.normalized)} {
		c.indexed = append(c.indexed, guidOf(&normal))
	}
	if guid := c.indexed[2]; guid != c.GUID {
		c.NormalGUID = guid
	}
	c.indexed = slices.Compact(c.indexed)
}

// Imported returns the definition of an entry from another registry (R3). It keeps the entry's id and GUID. If the text
// cannot be parsed, Invalid has the reason.
func (s State) Imported(context string, e *Entry) meta.Schema {
	c := candidate{Schema: s.definitionOf(context, e)}
	var err error
	if c.parsed, err = s.parseNew(&c.Schema); err == nil {
		c.normalized = c.parsed.NormalForm()
	} else if !errors.Is(err, catalog.ErrMissingReference) { // In a compacted topic the reference may follow.
		c.Invalid = strings.ToValidUTF8(fmt.Sprintf("%.300s", err), "?")
	}
	s.identify(&c)
	var guid meta.SchemaGUID
	if c.ID = e.ID; guid.UnmarshalText([]byte(e.GUID)) == nil && guid != c.GUID && s.mayAdopt(&c.Schema, guid) {
		c.GUID, c.NormalGUID = guid, cmp.Or(c.NormalGUID, c.GUID)
	}
	return c.Schema
}

// mayAdopt reports whether a definition may take a GUID that is not its hash. Otherwise an import could rebind a GUID, or a
// purged id, whose GUID is all that identifies its definition.
func (s State) mayAdopt(d *meta.Schema, guid meta.SchemaGUID) bool {
	bound, other := s.Schemas.Bound(d.Context, d.ID), s.Schemas.ByGUID(guid)
	return (bound == nil || !bound.Purged) && (other == nil || other.SameDefinition(d))
}

// sameReferences compares ids too, because a permanently deleted version's number can be used again.
func sameReferences(a, b []meta.SchemaReference) bool {
	return slices.EqualFunc(a, b, func(a, b meta.SchemaReference) bool {
		return a.Name == b.Name && a.Subject == b.Subject && a.Version == b.Version && (a.ID == b.ID || a.ID == 0 || b.ID == 0)
	})
}

// comparable reports whether a registered definition has the candidate's format and references.
func (c *candidate) comparable(d *meta.Schema) bool {
	if c.normalize {
		return d.Type == c.Type && sameReferences(sortedReferences(d.References), sortedReferences(c.References))
	}
	return d.Type == c.Type && sameReferences(d.References, c.References)
}

func (c *candidate) sameContent(other *format.Schema) bool {
	return other.Identity() == c.parsed.Identity() || c.normalize && other.NormalForm() == c.normalized ||
		c.byMeaning && c.parsed.SameMeaning(other)
}

// sameForm reports whether a registered definition has the candidate's parsed form, whatever its metadata and rules.
// A candidate whose message indexes are clear never equals a definition whose indexes are disputed.
func (s State) sameForm(c *candidate, d *meta.Schema) bool {
	switch {
	case !c.comparable(d):
		return false
	case d.Text == c.Text:
		return true
	case c.parsed == nil:
		return d.Invalid != "" && strings.Join(strings.Fields(d.Text), "") == strings.Join(strings.Fields(c.Text), "")
	}
	other, err := s.Parsed(d)
	return err == nil && (c.byMeaning || !other.RenamesEntries()) && c.sameContent(other) && (c.parsed.Disputed() || !other.Disputed())
}

// resembles reports whether a Protobuf definition stands for a candidate although their message indexes may disagree.
// A definition that was imported, or stored in an older form, must stay the schema of the clients that already use it.
// A lookup also finds a disputed definition, for which the broker reports an ambiguous index.
func (s State) resembles(c *candidate, d *meta.Schema, lookup bool) bool {
	if c.Type != string(format.Protobuf) || c.parsed == nil || !c.comparable(d) {
		return false
	}
	other, err := s.Parsed(d)
	switch {
	case err != nil || other.RenamesEntries() && !c.byMeaning:
		return false
	case c.sameContent(other):
		return lookup || c.skipsEntries && Foreign(d, other)
	}
	return (lookup && other.Disputed() && c.sent.IsDescriptor() || Foreign(d, other)) && c.sent.SameDescriptor(other, c.normalize)
}

// Foreign reports whether a definition has another text than a registration would store.
func Foreign(d *meta.Schema, parsed *format.Schema) bool {
	return d.Text != parsed.Canonical() && d.Text != parsed.Normalized()
}

// Equal reports whether an entry from another registry has the text or the parsed form of a registered definition.
func (s State) Equal(bound *meta.Schema, e *Entry) bool {
	c := candidate{Schema: s.definitionOf(bound.Context, e)}
	if bound.SameDefinition(&c.Schema) && sameReferences(bound.References, c.References) {
		return true
	}
	c.parsed, _ = s.parseNew(&c.Schema) // sameForm compares the texts after an error.
	return c.Metadata == bound.Metadata && c.RuleSet == bound.RuleSet && s.sameForm(&c, bound)
}

// equals returns the definitions of the candidate's context that equal it and are not hidden. An exact match is first.
func (s State) equals(c *candidate) (found []*meta.Schema) {
	for _, guid := range c.indexed {
		for d := range s.Schemas.Matching(guid) {
			if d.Context == c.Context && d.Metadata == c.Metadata && d.RuleSet == c.RuleSet && !s.Schemas.Hidden(d) && s.sameForm(c, d) {
				found = append(found, d)
			}
		}
	}
	return found
}

// versionWith returns the newest version of a subject that has one of the definitions. It prefers a live version.
func (s State) versionWith(subject string, definitions []*meta.Schema, deleted bool) (meta.SubjectVersion, bool) {
	for _, d := range definitions {
		if v, ok := s.Schemas.VersionWith(subject, d.ID); ok && !v.Deleted {
			return v, true
		}
	}
	for _, d := range definitions {
		if v, ok := s.Schemas.VersionWith(subject, d.ID); ok && deleted {
			return v, true
		}
	}
	return meta.SubjectVersion{}, false
}

// The versions that a lookup and a registration compare one by one, after the index has no match. Every new Protobuf
// version pays for the second.
const maxScanned, maxScannedToRegister = 1000, 100

// scan returns the newest version of a subject that the index of normal forms misses, but that has the candidate.
// An empty metadata or rule set matches any.
func (s State) scan(subject string, c *candidate, lookup, deleted bool) (meta.SubjectVersion, bool) {
	for _, matches := range []func(*meta.Schema) bool{
		func(d *meta.Schema) bool { return s.sameForm(c, d) || lookup && s.inlines(c, d) },
		func(d *meta.Schema) bool { return s.resembles(c, d, lookup) },
	} {
		scanned := 0
		for v := range s.Schemas.Versions(subject) {
			if scanned++; scanned > maxScanned || !lookup && scanned > maxScannedToRegister {
				break
			}
			d := s.Definition(v)
			if (deleted || !v.Deleted) && (c.Metadata == "" || c.Metadata == d.Metadata) && (c.RuleSet == "" || c.RuleSet == d.RuleSet) && matches(d) {
				return v, true
			}
		}
	}
	return meta.SubjectVersion{}, false
}

// Lookup returns the version of a subject that has a schema.
func (s State) Lookup(subject string, e *Entry, normalize, deleted bool) (meta.SubjectVersion, error) {
	latest, err := s.Version(subject, Latest, deleted)
	if err != nil {
		return latest, err
	}
	c, err := s.parse(subject, e, normalize)
	if err != nil {
		return latest, err
	}
	for _, c := range s.readings(c) {
		if v, ok := s.versionWith(subject, s.equals(c), deleted); ok {
			return v, nil
		}
		if v, ok := s.scan(subject, c, true, deleted); ok {
			return v, nil
		}
	}
	if c.parsed == nil {
		return latest, c.objection
	}
	return latest, Errorf(NoSchema, "Schema not found")
}

// inlines reports whether an Avro candidate is a definition with its references written out.
func (s State) inlines(c *candidate, d *meta.Schema) bool {
	if c.Type != string(format.Avro) || c.parsed == nil || len(c.References) > 0 || len(d.References) == 0 {
		return false
	}
	other, err := s.Parsed(d)
	return err == nil && other.Identity() == c.parsed.Identity()
}
