package format

import (
	"fmt"
	"slices"
)

// Direction says which schema must read the data of the other.
type Direction uint8

// The directions. For a transitive level, the caller checks each earlier version.
const (
	// Backward requires that the new schema reads data written with the old one.
	Backward Direction = 1 << iota
	// Forward requires that the old schema reads data written with the new one.
	Forward
	// Full requires both.
	Full = Backward | Forward
)

// Policy is the compatibilityPolicy of a subject. It affects only JSON Schema.
type Policy uint8

// The policies.
const (
	// Strict requires that the reader accepts every value that the writer accepts.
	Strict Policy = iota
	// Lenient also allows adding and removing optional properties, whether the object is open or closed.
	Lenient
)

const (
	maxMessages = 20
	// maxCheckSteps limits the work of one direction of a check.
	maxCheckSteps = 2_000_000
	// maxCheckDepth limits the recursion of a check. Through named types it can exceed the nesting of either schema.
	maxCheckDepth = 10 * MaxDepth
)

// Check returns the reasons why next cannot follow previous, or nothing if it can. Each message names a field and a
// remedy. Schemas that are too complex to compare are incompatible.
func Check(next, previous *Schema, direction Direction, policy Policy) []string {
	if next.typ != previous.typ {
		return []string{fmt.Sprintf("the new schema is %s and the old schema is %s: use another subject, or set the compatibility level to NONE",
			next.typ, previous.typ)}
	}
	var messages []string
	if direction&Backward != 0 {
		c := &check{reader: "new", writer: "old", backward: true}
		messages = c.run(next, previous, policy)
	}
	if direction&Forward != 0 {
		c := &check{reader: "old", writer: "new"}
		for _, m := range c.run(previous, next, policy) {
			if !slices.Contains(messages, m) {
				messages = append(messages, m)
			}
		}
	}
	return messages
}

// check collects the reasons why a reader's schema cannot read the data of a writer's schema.
type check struct {
	reader, writer string // "new" or "old"
	backward       bool   // the reader is the new schema
	messages       []string
	steps          int
	muted          int // the number of open calls of silently
}

func (c *check) run(reader, writer *Schema, policy Policy) []string {
	compatible, err := c.compare(reader, writer, policy)
	switch {
	case err != nil:
		return []string{err.Error()}
	case c.steps > maxCheckSteps:
		return []string{"the schemas are too complex to compare: simplify their unions and nesting, or set the compatibility level to NONE"}
	case compatible:
		return nil
	case len(c.messages) == 0:
		return []string{"$: a schema refers to itself without entering a property or an item; remove the cycle"}
	}
	return c.messages
}

func (c *check) compare(reader, writer *Schema, policy Policy) (compatible bool, err error) {
	defer recoverTo(&err)
	switch reader.typ {
	case Avro:
		return checkAvro(c, reader.avro.root, writer.avro.root), nil
	case Protobuf:
		return checkProtobuf(c, reader.protobuf.file, writer.protobuf.file), nil
	}
	return checkJSONSchema(c, reader.json, writer.json, policy), nil
}

// spend counts work, and reports whether the check may continue.
func (c *check) spend(steps, depth int) bool {
	if c.steps += steps; depth > maxCheckDepth {
		c.steps = maxCheckSteps + 1
	}
	return c.steps <= maxCheckSteps
}

// either selects a text by the direction, because a remedy always changes the new schema.
func (c *check) either(backward, forward string) string {
	if c.backward {
		return backward
	}
	return forward
}

// fail records an incompatibility and returns false.
func (c *check) fail(where fmt.Stringer, remedy, problem string, args ...any) bool {
	if c.muted > 0 || len(c.messages) == maxMessages || !c.spend(16, 0) {
		return false
	}
	m := clip(where.String(), 400) + ": " + clip(fmt.Sprintf(problem, args...), 600) + "; " + clip(remedy, 300)
	if !slices.Contains(c.messages, m) {
		c.messages = append(c.messages, m)
	}
	return false
}

// silently tries an alternative without recording why it fails.
func (c *check) silently(try func() bool) bool {
	c.muted++
	defer func() { c.muted-- }()
	return try()
}

// fieldPath is a path in a value, linked to its parent so that a step costs the same at any depth. Nil is the root.
type fieldPath struct {
	parent *fieldPath
	name   string
	items  bool // any item of an array, or any other member of an object or map
}

func (p *fieldPath) member(name string) *fieldPath { return &fieldPath{parent: p, name: name} }

func (p *fieldPath) each() *fieldPath { return &fieldPath{parent: p, items: true} }

func (p *fieldPath) String() string {
	e := &FieldError{Path: "$"}
	for ; p != nil; p = p.parent {
		if p.items {
			e = e.under("[*]")
		} else {
			e = e.in(p.name)
		}
	}
	return e.Path
}
