package format

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// counting is a way in which clients number the messages that are nested in a message. A map and a group each add a
// message to the descriptor, which is implicit if the text does not declare it.
type counting uint8

const (
	countDeclared   counting = iota // Java
	countDescriptor                 // Python, Go and .NET
	countGroups                     // JavaScript, which skips implicit map entries
	countNoEntries                  // JavaScript, for a text that was not its own
)

func (p *protobufSchema) counts(c counting, m protoreflect.MessageDescriptor) bool {
	switch c {
	case countDeclared:
		return !p.implicit[m.FullName()]
	case countGroups:
		return !m.IsMapEntry() || !p.implicit[m.FullName()]
	case countNoEntries:
		return !m.IsMapEntry()
	}
	return true
}

// findImplicit sets the fields that describe the counting. A declared map entry stays declared only if it changes the
// index of a later message, so that both forms of any other map have one canonical text.
func (p *protobufSchema) findImplicit(declared func(protoreflect.FullName) bool) {
	p.implicit = map[protoreflect.FullName]bool{}
	_ = walk.Descriptors(p.file, func(d protoreflect.Descriptor) error { // The function never fails.
		m, ok := d.(protoreflect.MessageDescriptor)
		if !ok {
			return nil
		}
		for i := range m.Fields().Len() {
			if f := m.Fields().Get(i); f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2 {
				p.implicit[f.Message().FullName()] = true
			}
		}
		for i, followed := m.Messages().Len()-1, false; i >= 0; i-- {
			nested := m.Messages().Get(i)
			if name := nested.FullName(); nested.IsMapEntry() {
				p.implicit[name] = !followed || !declared(name)
				p.declaresEntries = p.declaresEntries || !p.implicit[name]
			}
			p.disputed = p.disputed || followed && p.implicit[nested.FullName()]
			followed = followed || !nested.IsMapEntry()
		}
		return nil
	})
}

// messageBy returns the message that indexes select under one counting, or nil. A record is never a map entry.
func (p *protobufSchema) messageBy(c counting, indexes Indexes) protoreflect.MessageDescriptor {
	for messages, rest := p.file.Messages(), indexes; ; {
		index, n := binary.Varint(rest)
		for i := 0; c != countDescriptor && int64(i) <= index && i < messages.Len(); i++ {
			if !p.counts(c, messages.Get(i)) {
				index++
			}
		}
		if index < 0 || index >= int64(messages.Len()) || messages.Get(int(index)).IsMapEntry() {
			return nil
		}
		m := messages.Get(int(index))
		if n <= 0 || n == len(rest) {
			return m
		}
		messages, rest = m.Messages(), rest[n:]
	}
}

func (p *protobufSchema) message(indexes Indexes, guess bool) (protoreflect.MessageDescriptor, error) {
	found := p.messageBy(countDescriptor, indexes)
	for _, c := range [...]counting{countDeclared, countGroups} {
		if !p.disputed || found != nil && guess {
			break
		}
		if m := p.messageBy(c, indexes); found == nil {
			found = m
		} else if m != nil && m != found {
			return nil, fmt.Errorf("message index %v is ambiguous: clients count it as %s or %s; %s",
				slices.Collect(slices.Clone(indexes).All()), found.FullName(), m.FullName(), disputeRemedy)
		}
	}
	if found == nil {
		found = p.messageBy(countNoEntries, indexes)
	}
	if found == nil {
		return nil, fmt.Errorf("the schema has no message at index %v", slices.Collect(slices.Clone(indexes).All()))
	}
	return found, nil
}

const disputeRemedy = "register a version that declares nested messages before maps and groups"

// indexesOf returns the encoded indexes that select m and no other message.
func (p *protobufSchema) indexesOf(m protoreflect.MessageDescriptor) ([]byte, error) {
	for _, c := range [...]counting{countDeclared, countDescriptor} {
		path := []int{}
		for d := protoreflect.Descriptor(m); d.Parent() != nil; d = d.Parent() {
			index := d.Index()
			if parent, nested := d.Parent().(protoreflect.MessageDescriptor); nested {
				for i := range d.Index() {
					if !p.counts(c, parent.Messages().Get(i)) {
						index--
					}
				}
			}
			path = slices.Insert(path, 0, index)
		}
		encoded := AppendIndexes(nil, path)
		indexes, _, _ := ParseIndexes(encoded) // They were just encoded.
		if selected, _ := p.message(indexes, false); selected == m {
			return encoded, nil
		}
	}
	return nil, fmt.Errorf("the index of message %s is ambiguous: %s", m.FullName(), disputeRemedy)
}

// Message returns the Protobuf message type that indexes select. It fails if clients that count differently could
// mean different types. It does not allocate if it succeeds.
func (s *Schema) Message(indexes Indexes) (protoreflect.MessageDescriptor, error) {
	if s.protobuf == nil {
		return nil, fmt.Errorf("the schema is %s, not PROTOBUF", s.typ)
	}
	return s.protobuf.message(indexes, s.guesses)
}

// Guessing returns the schema for a caller that must accept what release 0.3 did. It counts an ambiguous message index
// as the descriptor does.
func (s *Schema) Guessing() *Schema {
	if !s.Disputed() {
		return s
	}
	guessing := *s
	guessing.guesses = true
	return &guessing
}

// Disputed reports whether clients give some nested Protobuf message different indexes.
func (s *Schema) Disputed() bool { return s.protobuf != nil && s.protobuf.disputed }

// IsDescriptor reports whether a Protobuf schema was given as a FileDescriptorProto.
func (s *Schema) IsDescriptor() bool { return s.protobuf != nil && s.protobuf.isDescriptor }

// MapsLast returns the text of a Protobuf schema for a sender that does not count the map entries that it declares.
// Under that text all clients count as the sender does. It is empty if the schema needs no change.
func (s *Schema) MapsLast() string {
	if s.protobuf == nil || !s.protobuf.declaresEntries {
		return ""
	}
	text, _ := s.protobuf.print(protobufStyle{collapse: true, mapsLast: true}) // It printed when it was parsed.
	return text
}

// SameDescriptor reports whether two Protobuf schemas differ at most in the map entries that their texts declare.
func (s *Schema) SameDescriptor(other *Schema, normalize bool) bool {
	if s.protobuf == nil || other.protobuf == nil {
		return false
	}
	style := protobufStyle{normalize: normalize, collapse: true, oneofsLast: true}
	a, err := s.protobuf.print(style)
	b, _ := other.protobuf.print(style)
	return err == nil && a == b
}
