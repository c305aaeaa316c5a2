package format

import (
	"fmt"
	"slices"
)

// avroCheck applies the schema resolution of the Avro specification. The library's check stops at the first
// difference, does not bound its work, and suggests no remedy.
type avroCheck struct {
	*check
	pairs verdicts[[2]*AvroNode]
}

func checkAvro(c *check, reader, writer *AvroNode) bool {
	a := avroCheck{check: c, pairs: verdicts[[2]*AvroNode]{check: c}}
	return a.reads(reader, writer, nil)
}

func (c *avroCheck) reads(r, w *AvroNode, path *fieldPath) bool {
	return c.pairs.decide([2]*AvroNode{r, w}, path, func() bool { return c.compare(r, w, path) })
}

func promotes(w, r AvroKind) bool {
	return w >= AvroInt && w < r && r <= AvroDouble || w == AvroString && r == AvroBytes || w == AvroBytes && r == AvroString
}

func namesMatch(r, w *AvroNode) bool {
	_, readerName := splitAvroName(r.Name)
	_, writerName := splitAvroName(w.Name)
	return readerName == writerName || slices.Contains(r.aliases, w.Name)
}

func (c *avroCheck) compare(r, w *AvroNode, path *fieldPath) bool {
	c.spend(len(r.aliases), 0)
	switch {
	case w.Kind == AvroUnion:
		ok := true
		for _, branch := range w.Branches {
			ok = c.reads(r, branch, path) && ok
		}
		return ok
	case r.Kind == AvroUnion:
		return c.union(r, w, path)
	case r.Kind != w.Kind:
		return promotes(w.Kind, r.Kind) || c.wrongType(r, w, path)
	case !namesMatch(r, w):
		return c.fail(path, c.either(fmt.Sprintf("keep the name, or add %q to the type's aliases", w.Name), "keep the name"),
			"the %s is named %s in the %s schema and %s in the %s schema", r.Kind, w.Name, c.writer, r.Name, c.reader)
	case r.Logical == "decimal" && w.Logical == "decimal" && (r.Scale != w.Scale || r.Precision != w.Precision):
		return c.wrongType(r, w, path)
	}
	switch r.Kind {
	case AvroArray, AvroMap:
		return c.reads(r.Items, w.Items, path.each())
	case AvroFixed:
		return r.Size == w.Size || c.fail(path, "keep the size, and add a new field for the other size",
			"fixed %s has %d bytes in the %s schema and %d in the %s schema", r.Name, w.Size, c.writer, r.Size, c.reader)
	case AvroEnum:
		return c.enum(r, w, path)
	case AvroRecord:
		return c.record(r, w, path)
	}
	return true
}

func (c *avroCheck) wrongType(r, w *AvroNode, path *fieldPath) bool {
	return c.fail(path, c.either("keep the old type, alone or in a union, or add a new field with a default", "keep the old type, and add a new field for the other one"),
		"the %s schema writes %s, which the %s schema cannot read as %s", c.writer, w.describe(), c.reader, r.describe())
}

func (c *avroCheck) union(r, w *AvroNode, path *fieldPath) bool {
	var closest *AvroNode
	for _, branch := range r.Branches {
		if !c.spend(1+len(branch.aliases), 0) {
			return false
		}
		if promotes(w.Kind, branch.Kind) {
			return true
		}
		if branch.Kind != w.Kind || !namesMatch(branch, w) {
			continue
		}
		if closest = branch; c.silently(func() bool { return c.reads(branch, w, path) }) {
			return true
		}
	}
	if closest != nil {
		return c.reads(closest, w, path)
	}
	return c.wrongType(r, w, path)
}

func (c *avroCheck) enum(r, w *AvroNode, path *fieldPath) bool {
	if r.enumDefault != nil {
		return true
	}
	c.spend(len(r.Symbols)+len(w.Symbols), 0)
	known := map[string]bool{}
	for _, symbol := range r.Symbols {
		known[symbol] = true
	}
	ok := true
	for _, symbol := range w.Symbols {
		if !known[symbol] {
			ok = c.fail(path, c.either(`keep the symbol, or give the enum a "default"`, `first register a version that gives the enum a "default"`),
				"enum %s has the symbol %s in the %s schema but not in the %s schema", r.Name, symbol, c.writer, c.reader)
		}
	}
	return ok
}

func (c *avroCheck) record(r, w *AvroNode, path *fieldPath) bool {
	c.spend(len(w.Fields), 0)
	written := make(map[string]*AvroField, len(w.Fields))
	for i := range w.Fields {
		written[w.Fields[i].Name] = &w.Fields[i]
	}
	ok := true
	for _, f := range r.Fields {
		if !c.spend(1+len(f.aliases), 0) {
			return false
		}
		source, at := written[f.Name], path.member(f.Name)
		for _, alias := range f.aliases {
			if other := written[alias]; source == nil {
				source = other
			} else if other != nil && other != source {
				ok = c.fail(at, "remove the alias or one of the fields", "the field matches both %s and %s of the %s schema", source.Name, alias, c.writer)
			}
		}
		if source != nil {
			ok = c.reads(f.Type, source.Type, at) && ok
		} else if f.defaultValue == nil {
			ok = c.fail(at, c.either("give it a default, or list its former name in its aliases", "keep the field, or first register a version that gives it a default"),
				"the field has no default in the %s schema, and the %s schema does not write it", c.reader, c.writer)
		}
	}
	return ok
}
