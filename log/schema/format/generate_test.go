package format

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// generator writes schemas from a seed. Each choice depends on the seed and on its place in the schema, so a second
// generator that changes some choices writes a later version of the same schema.
type generator struct {
	seed    uint64
	changes *rand.Rand // nil for the first version
	named   []string   // the Avro types defined so far
}

func versions(seed uint64, write func(*generator) string) (previous, next string) {
	return write(&generator{seed: seed}), write(&generator{seed: seed, changes: rand.New(rand.NewPCG(seed, 1))})
}

func (g *generator) number(place string, n int) int {
	if g.changes != nil && g.changes.IntN(12) == 0 {
		return g.changes.IntN(n)
	}
	var hash uint64
	for _, c := range []byte(place) {
		hash = hash*1099511628211 + uint64(c)
	}
	return rand.New(rand.NewPCG(g.seed, hash)).IntN(n)
}

func (g *generator) pick(place string, choices ...string) string {
	return choices[g.number(place, len(choices))]
}

// avroProperties has no integer beyond 64 bits, on which Java fails.
func (g *generator) avroProperties(place string) string {
	return g.pick(place+"/properties", "", "", `,"z":1.50,"a":{"y":[1e7,true,0.0001,-0.0],"x":1234567890123456789}`, `,"text":"é<\u001f\n\/\u2028😀"`)
}

func (g *generator) avroName(place string, namespace *string) string {
	name := g.pick(place+"/name", "T", "T", "T", "U") + place
	own := g.pick(place+"/namespace", *namespace, *namespace, *namespace, "p", "p.q")
	text := g.pick(place+"/spelling", fmt.Sprintf(`"name":%q`, qualifyAvro(name, own)), fmt.Sprintf(`"namespace":%q,"name":%q`, own, name))
	*namespace, g.named = own, append(g.named, qualifyAvro(name, own))
	return text + g.pick(place+"/aliases", "", `,"aliases":["T`+place+`","p.V"]`) + g.pick(place+"/doc", "", `,"doc":"a \"doc\""`) + g.avroProperties(place)
}

// avro returns a type and a default for it, or no default. Names end with their place, so that they are unique.
func (g *generator) avro(place, namespace string, inUnion bool) (text, value string) {
	kinds := []string{"primitive", "primitive", "logical", "enum", "fixed", "array", "map", "union", "union", "record", "record"}
	if len(place) > 3 {
		kinds = kinds[:5]
	}
	switch kind := g.pick(place, kinds...); kind {
	case "logical":
		return g.pick(place+"/logical", `{"logicalType":"date","type":"int"}`, `{"type":"long","logicalType":"timestamp-micros"}`,
			`{"type":"bytes","scale":2,"logicalType":"decimal","precision":9}`, `{"type":"string","logicalType":"date"}`), ""
	case "enum":
		return `{"symbols":` + g.pick(place+"/symbols", `["A"]`, `["A","B"]`, `["C","B","A"]`) + g.pick(place+"/default", "", `,"default":"A"`) +
			`,"type":"enum",` + g.avroName(place, &namespace) + "}", `"A"`
	case "fixed":
		return `{"type":"fixed",` + g.avroName(place, &namespace) + `,"size":` + g.pick(place+"/size", "3", "3", "6") + "}", ""
	case "array", "map":
		items, _ := g.avro(place+"i", namespace, false)
		if kind == "map" {
			return `{"values":` + items + `,"type":"map"` + g.avroProperties(place) + "}", "{}"
		}
		return `{"type":"array"` + g.avroProperties(place) + `,"items":` + items + "}", "[]"
	case "union":
		if inUnion {
			return `"boolean"`, "true"
		}
		if len(g.named) > 0 && g.number(place+"/reuse", 3) == 0 {
			// Java cannot refer to a type without a namespace from within a namespace.
			if name := g.named[g.number(place+"/reused", len(g.named))]; qualifyAvro(name, namespace) == name {
				return fmt.Sprintf(`["null",%q]`, name), "null"
			}
		}
		branch, _ := g.avro(place+"b", namespace, true)
		return `["null",` + branch + g.pick(place+"/third", "", `,{"type":"fixed","name":"X`+place+`","size":9}`) + "]", "null"
	case "record":
		return g.avroRecord(place, namespace), ""
	}
	name, value, _ := strings.Cut(g.pick(place+"/primitive", "int 1", "long -5", "float 1.5", "double 1e10", "double 2", `string "é"`, `bytes "\u00ff"`), " ")
	return g.pick(place+"/spelling", `"`+name+`"`, `{"type":"`+name+`"`+g.avroProperties(place)+`}`), value
}

func (g *generator) avroRecord(place, namespace string) string {
	name := g.avroName(place, &namespace)
	var fields []string
	for _, field := range []string{"x", "y", "z"} {
		at := place + field
		if g.number(at+"/present", 3) == 0 {
			continue
		}
		typ, value := g.avro(at, namespace, false)
		text := `{` + g.pick(at+"/field", `"name":"`+field+`"`, `"name":"`+field+`"`, `"aliases":["`+field+`"],"name":"new_`+field+`"`)
		if value != "" && g.number(at+"/optional", 3) > 0 {
			text += `,"default":` + value
		}
		fields = append(fields, text+g.avroProperties(at+"/field")+g.pick(at+"/order", "", `,"order":"ascending"`, `,"order":"ignore","doc":""`)+`,"type":`+typ+"}")
	}
	return `{"fields":[` + strings.Join(fields, ",") + `],"type":"record",` + name + "}"
}

func (g *generator) avroSchema() string { return g.avroRecord("r", "") }

func (g *generator) protobufSchema() string {
	text := `syntax = "proto2"; enum E { Z = 0; ONE = 1; }`
	for _, message := range []string{"A", "B"} {
		var plain, oneof string
		for number := 1; number <= 4; number++ {
			at := fmt.Sprint(message, number)
			typ := g.pick(at+"/type", "int32", "int64", "uint64", "sint32", "sint64", "fixed32", "sfixed32", "double", "string", "bytes", "E", "B")
			field := fmt.Sprintf("%s f%d = %d; ", typ, number, number)
			switch label := g.pick(at, "absent", "optional", "optional", "repeated", "required", "oneof", "oneof"); {
			case label == "oneof":
				oneof += field
			case label != "absent" && (label != "required" || typ != "B"):
				plain += label + " " + field
			}
		}
		if oneof != "" {
			plain += "oneof o { " + oneof + "}"
		}
		text += " message " + message + " { " + plain + " }"
	}
	return text
}

// json leaves out oneOf, for which the check makes no promise.
func (g *generator) json(place string) string {
	simple := []string{
		`"type":"string"`, `"type":"integer"`, `"type":["number","null"]`, `"type":"object"`, `"type":"array"`, `"type":["boolean","string"]`,
		`"enum":[1,"a",null]`, `"enum":[1,2]`, `"const":"a"`, `"minimum":1`, `"exclusiveMinimum":0`, `"maximum":2`, `"exclusiveMaximum":2`,
		`"multipleOf":2`, `"multipleOf":0.5`, `"minLength":1`, `"maxLength":1`, `"pattern":"^a"`, `"minItems":1`, `"maxItems":1`, `"uniqueItems":true`,
		`"required":["a"]`, `"required":["a","b"]`, `"minProperties":1`, `"maxProperties":1`, `"additionalProperties":false`, `"dependencies":{"a":["b"]}`,
	}
	nested := []string{
		`"properties":{"a":@}`, `"properties":{"a":@,"b":@}`, `"properties":{"b":@},"additionalProperties":false`, `"additionalProperties":@`,
		`"patternProperties":{"^a":@}`, `"patternProperties":{"b$":@},"additionalProperties":@`, `"items":@`, `"items":[@],"additionalItems":@`,
		`"contains":@`, `"anyOf":[@,@]`, `"allOf":[@,@]`, `"not":@`, `"if":@,"then":@,"else":@`, `"propertyNames":@`, `"dependencies":{"b":@}`,
		`"properties":{"a":{"$ref":"#"}}`, `"items":{"$ref":"#"}`, `"unevaluatedProperties":@`,
		`"allOf":[@,{"properties":{"a":@}}],"unevaluatedProperties":false`, `"allOf":[@],"unevaluatedProperties":@`,
		`"contains":@,"minContains":0`, `"contains":@,"minContains":2`, `"contains":@,"maxContains":1`,
	}
	choices := simple
	if len(place) < 5 {
		choices = slices.Concat(simple, nested, nested, nested)
	}
	var keywords []string
	for i := range 2 {
		if at := fmt.Sprint(place, i); g.number(at+"/present", 4) > 0 {
			keyword := g.pick(at, choices...)
			for child := 'a'; strings.Contains(keyword, "@"); child++ {
				keyword = strings.Replace(keyword, "@", g.json(at+string(child)), 1)
			}
			keywords = append(keywords, keyword)
		}
	}
	return "{" + strings.Join(keywords, ",") + "}"
}

func (g *generator) jsonSchema() string {
	text := g.json("r")
	if g.number("draft", 3) == 0 && text != "{}" {
		return `{"$schema":"https://json-schema.org/draft/2019-09/schema",` + text[1:]
	}
	return text
}

func oneOf(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func jsonValue(r *rand.Rand, depth int) string {
	var parts []string
	switch kind := r.IntN(3); {
	case kind == 0 && depth < 3:
		for range r.IntN(3) {
			parts = append(parts, jsonValue(r, depth+1))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case kind == 1 && depth < 3:
		for range r.IntN(4) {
			parts = append(parts, oneOf(r, `"a":`, `"b":`, `"ab":`, `"c":`)+jsonValue(r, depth+1))
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return oneOf(r, "null", "true", "0", "1", "2", "3", "0.5", "1.25", `""`, `"a"`, `"b"`, `"ab"`)
}

// avroValue returns JSON text for a value of n. It names the branch of each union.
func avroValue(r *rand.Rand, n *AvroNode, depth int) string {
	var parts []string
	switch n.Kind {
	case AvroNull:
		return "null"
	case AvroBoolean:
		return oneOf(r, "true", "false")
	case AvroString:
		return oneOf(r, `""`, `"é"`)
	case AvroBytes:
		if n.Logical == "" {
			return `"YWJj"`
		}
	case AvroFixed:
		return `"` + strings.Repeat("YWJj", n.Size/3) + `"`
	case AvroEnum:
		return `"` + oneOf(r, n.Symbols...) + `"`
	case AvroUnion:
		if branch := n.Branches[r.IntN(len(n.Branches))]; depth < 6 && branch.Kind != AvroNull {
			return fmt.Sprintf("{%q:%s}", branch.label(), avroValue(r, branch, depth+1))
		}
		return "null"
	case AvroArray:
		for range r.IntN(3) {
			parts = append(parts, avroValue(r, n.Items, depth+1))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case AvroMap:
		return oneOf(r, "{}", `{"k":`+avroValue(r, n.Items, depth+1)+"}")
	case AvroRecord:
		for _, f := range n.Fields {
			parts = append(parts, fmt.Sprintf("%q:%s", f.Name, avroValue(r, f.Type, depth+1)))
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return oneOf(r, "0", "-3", "1000")
}
