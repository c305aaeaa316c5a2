package meta

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// Schema is a definition in the schema registry. Its context and id are never bound to another definition. A value in
// an image never changes.
type Schema struct {
	// Context is "" for the default context, and otherwise begins with a dot.
	Context string     `json:"context,omitempty"`
	ID      int32      `json:"id"`
	GUID    SchemaGUID `json:"guid"`
	// NormalGUID is the GUID that the normalized definition would have, if that differs.
	NormalGUID SchemaGUID `json:"normalGuid,omitzero"`
	// Type is AVRO, PROTOBUF or JSON. An imported schema may have another type.
	Type       string            `json:"type"`
	Text       string            `json:"text,omitempty"`
	References []SchemaReference `json:"references,omitempty"`
	// Metadata and RuleSet are JSON objects, or empty.
	Metadata string `json:"metadata,omitempty"`
	RuleSet  string `json:"ruleSet,omitempty"`
	// Invalid is the reason why an imported text could not be parsed.
	Invalid string `json:"invalid,omitempty"`
	// Purged means that only the GUID of a hidden definition remains.
	Purged bool `json:"purged,omitempty"`
}

// SchemaReference names a subject version that a schema depends on.
type SchemaReference struct {
	Name string `json:"name"`
	// Subject is in the context of the referring schema unless it is qualified.
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	// ID is the id that the version had at registration. It is 0 if an imported schema preceded the version.
	ID int32 `json:"id,omitempty"`
}

// SubjectVersion binds one version of a subject to a schema of the subject's context.
type SubjectVersion struct {
	// Subject is ":.context:name" outside the default context.
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	// Deleted means soft-deleted.
	Deleted bool `json:"deleted,omitempty"`
}

// SubjectSettings is the configuration and mode of a subject. The subject "" stands for the registry, and ":.context:"
// for a context.
type SubjectSettings struct {
	Subject string `json:"subject"`
	// Config is a JSON object, or empty.
	Config string `json:"config,omitempty"`
	Mode   string `json:"mode,omitempty"`
}

// SchemaGUID identifies a definition by its content, in any context and any registry.
type SchemaGUID [16]byte

// String formats the GUID as a UUID.
func (g SchemaGUID) String() string {
	h := hex.EncodeToString(g[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// MarshalText formats the GUID as a UUID.
func (g SchemaGUID) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText parses a UUID.
func (g *SchemaGUID) UnmarshalText(text []byte) error {
	if len(text) != 36 || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return fmt.Errorf("%.40q is not a UUID", text)
	}
	digits := make([]byte, 0, 32)
	for _, part := range [...][]byte{text[:8], text[9:13], text[14:18], text[19:23], text[24:]} {
		digits = append(digits, part...)
	}
	_, err := hex.Decode(g[:], digits)
	return err
}

// Context returns the context of the subject: "" or a name that begins with a dot.
func (v SubjectVersion) Context() string {
	if !strings.HasPrefix(v.Subject, ":.") {
		return ""
	}
	context, _, _ := strings.Cut(v.Subject[1:], ":")
	return context
}

// Target returns the version that one of the schema's references names, with a qualified subject.
func (s *Schema) Target(r SchemaReference) SubjectVersion {
	subject, inDefault := strings.CutPrefix(r.Subject, ":.:")
	if !inDefault && s.Context != "" && !strings.HasPrefix(subject, ":.") {
		subject = ":" + s.Context + ":" + subject
	}
	return SubjectVersion{Subject: subject, Version: r.Version, ID: r.ID}
}

// SameDefinition reports whether two schemas have the same type, text, references, metadata and rule set. For a purged
// schema it compares the GUIDs.
func (s *Schema) SameDefinition(o *Schema) bool {
	if s.Purged || o.Purged {
		return s.GUID == o.GUID && s.Type == o.Type
	}
	return s.Type == o.Type && s.Text == o.Text && s.Metadata == o.Metadata && s.RuleSet == o.RuleSet &&
		slices.EqualFunc(s.References, o.References, func(a, b SchemaReference) bool {
			return a.Name == b.Name && a.Subject == b.Subject && a.Version == b.Version
		})
}

// schemaEntryBytes is charged for every definition, reference, version and setting, in addition to its strings.
const schemaEntryBytes = 64

func (s *Schema) size() int64 {
	n := schemaEntryBytes + len(s.Context) + len(s.Type) + len(s.Text) + len(s.Metadata) + len(s.RuleSet) + len(s.Invalid)
	for _, r := range s.References {
		n += schemaEntryBytes + len(r.Name) + len(r.Subject)
	}
	return int64(n)
}

func (v SubjectVersion) size() int64 { return int64(schemaEntryBytes + len(v.Subject)) }

func (s SubjectSettings) size() int64 {
	if s.Config == "" && s.Mode == "" {
		return 0
	}
	return int64(schemaEntryBytes + len(s.Subject) + len(s.Config) + len(s.Mode))
}
