package largest

import (
	"encoding/json"
	"fmt"
	"strings"
)

// The state for validation and parsing.
const (
	// Validated is a topic that validates payloads. Its subject has the schemas of Costly, with the ids from FirstCostlyID on.
	Validated     = "validated"
	FirstCostlyID = 9 + Referenced
	// Referenced is the number of subjects "part0", "part1" and so on. Each has the schema Part.
	Referenced = 3
)

// Input is a valid request for an HTTP route. It must succeed when it is alone.
type Input struct{ Target, Body string }

func list(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(format, "#", fmt.Sprint(i))
	}
	return strings.Join(items, ",")
}

func registration(schemaType, text string, references int) string {
	quoted, _ := json.Marshal(text) // A string always encodes.
	return fmt.Sprintf(`{"schemaType":%q,"schema":%s,"references":[%s]}`, schemaType, quoted,
		list(references, `{"name":"part#.json","subject":"part#","version":1}`))
}

// Part returns the request that registers a JSON schema with nearly the most values.
func Part(n int) string {
	return registration("JSON", fmt.Sprintf(`{"title":"part%d","default":[%s]}`, n, list(490_000, "0")), 0)
}

// Costly pairs a request that registers a JSON schema with the payload that is most expensive to validate with it.
type Costly struct {
	Name, Registration, Payload string
	Valid                       bool
}

// CostlySchemas returns the schemas of the topic Validated.
func CostlySchemas() []Costly {
	strs, short := "["+list(1200, `"abcdefghijkl"`)+"]", `{"maxLength":4}`
	return []Costly{
		{"many errors", registration("JSON", `{"items":{"allOf":[`+list(400, short)+`]}}`, 0), strs, false},
		{"many failed branches", registration("JSON", `{"anyOf":[`+list(300, `{"items":`+short+`}`)+`,true]}`, 0), strs, true},
		{"many numbers", registration("JSON", `{"items":{"minimum":0,"multipleOf":0.5}}`, 0), "[" + list(10_000, "21.5") + "]", true},
		{"large references", registration("JSON", `{"allOf":[`+list(Referenced, `{"$ref":"part#.json"}`)+`]}`, Referenced), "1", true},
	}
}

// schemaInputs returns the schemas that are most expensive to parse. They are compared with the versions of a subject.
func schemaInputs(target string) (inputs []Input) {
	fields := strings.ReplaceAll(list(100, "string a_field_with_a_long_name_# = 1#"), ",", ";") + ";"
	for i, body := range []string{
		registration("AVRO", `{"type":"record","name":"R","fields":[`+list(10_000, `{"name":"f#","type":{"type":"fixed","name":"T#","size":1}}`)+`]}`, 0),
		registration("PROTOBUF", `syntax = "proto3";`+strings.ReplaceAll(strings.ReplaceAll(list(100, "message M# {@}"), ",", ""), "@", fields), 0),
		registration("JSON", `{"properties":{`+list(3000, `"p#":{"type":"string"}`)+`}}`, 0),
	} {
		inputs = append(inputs, Input{strings.ReplaceAll(target, "#", fmt.Sprint(i)), body})
	}
	return inputs
}

func takes(r Route, inputs ...Input) Route {
	r.Inputs = inputs
	return r
}
