package quota

import (
	"iter"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The entity types of Kafka's protocol.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

// MaxNameBytes bounds each name of an entity.
const MaxNameBytes = 1024

// Name is one part of an entity: a name, the default for all names, or absent (the zero value).
type Name struct {
	Text    string `json:"name,omitempty"`
	Default bool   `json:"default,omitempty"`
}

// IsSet reports whether the entity has this part.
func (n Name) IsSet() bool { return n.Default || n.Text != "" }

func (n Name) compare(other Name) int {
	switch {
	case n.Default == other.Default:
		return strings.Compare(n.Text, other.Text)
	case n.Default:
		return 1
	}
	return -1
}

// Entity is the subject of a quota: a user, a client id, both, or an IP address.
type Entity struct {
	User     Name `json:"user,omitzero"`
	ClientID Name `json:"clientId,omitzero"`
	IP       Name `json:"ip,omitzero"`
}

// Part returns the part with an entity type, or nil if the type is unknown.
func (e *Entity) Part(entityType string) *Name {
	switch entityType {
	case TypeUser:
		return &e.User
	case TypeClientID:
		return &e.ClientID
	case TypeIP:
		return &e.IP
	}
	return nil
}

// Add sets a part from its protocol form, in which a nil name means the default. It normalizes IP addresses.
func (e *Entity) Add(entityType string, name *string) error {
	switch part := e.Part(entityType); {
	case part == nil:
		return invalid("Unknown quota entity type %.80q", entityType)
	case name == nil:
		*part = Name{Default: true}
	case *name == "" || len(*name) > MaxNameBytes || !utf8.ValidString(*name):
		return invalid("The %s of a quota must be 1 to %d bytes of UTF-8", entityType, MaxNameBytes)
	case entityType == TypeIP:
		ip, err := netip.ParseAddr(*name)
		if err != nil {
			return invalid("%.80q is not an IP address", *name)
		}
		*part = Name{Text: ip.Unmap().WithZone("").String()}
	default:
		*part = Name{Text: *name}
	}
	return nil
}

// Parts yields the entity in the protocol form that Add accepts.
func (e Entity) Parts() iter.Seq2[string, *string] {
	return func(yield func(string, *string) bool) {
		for _, entityType := range [...]string{TypeUser, TypeClientID, TypeIP} {
			part := e.Part(entityType)
			if part.Default && !yield(entityType, nil) || part.Text != "" && !yield(entityType, &part.Text) {
				return
			}
		}
	}
}

// Check returns an error if the combination of parts is invalid.
func (e Entity) Check() error {
	if e.IP.IsSet() == (e.User.IsSet() || e.ClientID.IsSet()) {
		return invalid("A quota applies either to an IP address, or to a user, a client id or both")
	}
	return nil
}

// Compare orders entities by user, client id and address.
func (e Entity) Compare(other Entity) int {
	if c := e.User.compare(other.User); c != 0 {
		return c
	}
	if c := e.ClientID.compare(other.ClientID); c != 0 {
		return c
	}
	return e.IP.compare(other.IP)
}

// String returns a form such as user=alice,client-id=<default>. It quotes names that are ambiguous or unprintable.
func (e Entity) String() string {
	var parts []string
	for entityType, name := range e.Parts() {
		text := "<default>"
		if name != nil {
			if text = strconv.Quote(*name); !strings.ContainsAny(text, `\,=< `) {
				text = *name
			}
		}
		parts = append(parts, entityType+"="+text)
	}
	return strings.Join(parts, ",")
}
