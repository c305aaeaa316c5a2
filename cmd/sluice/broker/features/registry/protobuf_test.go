package registry

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/schema/format"
)

// protoElement is a field, oneof, map or message of a generated file.
type protoElement struct {
	kind, name string
	number     int
	children   []protoElement
}

func generateMessage(r *rand.Rand, name string, depth int) protoElement {
	m := protoElement{kind: "message", name: name}
	for i := range 1 + r.IntN(5) {
		e := protoElement{kind: []string{"field", "oneof", "map", "map", "message", "message"}[r.IntN(6)], number: 50 - 7*i + r.IntN(2)*50}
		if e.name = fmt.Sprint("f", i); e.kind == "message" && depth < 2 {
			e = generateMessage(r, fmt.Sprint(name, "N", i), depth+1)
		} else if e.kind == "message" {
			e.kind = "field"
		}
		m.children = append(m.children, e)
	}
	return m
}

// print writes a message as its author did, or in Java's order: fields, oneofs, nested types.
func (m protoElement) print(javaOrder, declareEntries bool) string {
	var parts [3]string
	put := func(rank int, text string, args ...any) {
		if !javaOrder {
			rank = 0
		}
		parts[rank] += fmt.Sprintf(text+"\n", args...)
	}
	for _, e := range m.children {
		switch entry := "F" + e.name[1:] + "Entry"; {
		case e.kind == "field":
			put(0, "optional double %s = %d [default = 1000000];", e.name, e.number)
		case e.kind == "oneof":
			put(1, `oneof o%s { string %[1]s = %d [default = "1e+3"]; bool %[1]sb = %[3]d; }`, e.name, e.number, e.number+200)
		case e.kind == "message":
			put(2, "%s", e.print(javaOrder, declareEntries))
		case declareEntries:
			put(0, "repeated %s %s = %d;", entry, e.name, e.number)
			put(2, "message %s { option map_entry = true; optional string key = 1; optional int32 value = 2; }", entry)
		default:
			put(0, "map<string, int32> %s = %d;", e.name, e.number)
		}
	}
	return fmt.Sprintf("message %s {\n%s}", m.name, strings.Join(parts[:], ""))
}

// indexes adds the indexes of m and of the messages in it.
func (m protoElement) indexes(all map[string][]int, path []int, countEntries bool) {
	all[m.name] = path
	n := 0
	for _, e := range m.children {
		if e.kind == "message" {
			e.indexes(all, append(slices.Clone(path), n), countEntries)
		}
		if e.kind == "message" || e.kind == "map" && countEntries {
			n++
		}
	}
}

// protoClient is the way in which a client sends a file and counts its messages.
type protoClient struct {
	name, text, query string
	countsEntries     bool
}

func (b broker) protobuf(client protoClient, method, path string) (e rules.Entry, status int) {
	b.t.Helper()
	req, _ := http.NewRequestWithContext(b.t.Context(), method, "http://registry"+path+client.query, strings.NewReader(schema(client.text, `"schemaType":"PROTOBUF"`)))
	req.Header.Set("Confluent-Client-Version", client.name+"/1")
	resp, _ := b.Transport(audit.Actor{}).RoundTrip(req)
	body, _ := io.ReadAll(resp.Body)
	if err := json.Unmarshal(body, &e); err != nil || resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNotFound {
		b.t.Fatalf("%s %s: %s\n%s", method, path, body, client.text)
	}
	return e, resp.StatusCode
}

// declaredIndexes counts as Java's deserializer does: the messages that a text declares.
func declaredIndexes(text string) map[string][]int {
	all, next := map[string][]int{}, []int{0}
	var open []bool
	for words := strings.Fields(strings.ReplaceAll(text, "{}", "{ }")); len(words) > 0; words = words[1:] {
		switch words[0] {
		case "message", "oneof":
			if open = append(open, words[0] == "message"); words[0] == "message" {
				all[words[1]], next = slices.Clone(next), append(next, 0)
			}
		case "}":
			if open[len(open)-1] {
				next = next[:len(next)-1]
				next[len(next)-1]++
			}
			open = open[:len(open)-1]
		}
	}
	return all
}

// descriptorIndexes counts as the deserializers do that fetch a descriptor.
func descriptorIndexes(t *testing.T, serialized string, countEntries bool) map[string][]int {
	var file descriptorpb.FileDescriptorProto
	if b, err := base64.StdEncoding.DecodeString(serialized); err != nil || proto.Unmarshal(b, &file) != nil {
		t.Fatalf("not a descriptor: %s", serialized)
	}
	all := map[string][]int{}
	var add func([]*descriptorpb.DescriptorProto, []int)
	add = func(messages []*descriptorpb.DescriptorProto, path []int) {
		n := 0
		for _, m := range messages {
			if countEntries || !m.GetOptions().GetMapEntry() {
				all[m.GetName()] = append(slices.Clone(path), n)
				add(m.NestedType, all[m.GetName()])
				n++
			}
		}
	}
	add(file.MessageType, nil)
	return all
}

func TestEveryClientSelectsTheWrittenMessage(t *testing.T) {
	t.Parallel()
	ambiguous := 0
	for seed := range uint64(25) {
		r := rand.New(rand.NewPCG(seed, 0))
		b, root := newController(t, feature.Level6).broker(t), generateMessage(r, "M", 0)
		file := func(javaOrder, declare bool) string { return `syntax = "proto2"; ` + root.print(javaOrder, declare) }
		source, err := format.Parse(format.Protobuf, file(false, false), nil)
		if err != nil {
			t.Fatal(err)
		}
		descriptor, _ := source.Serialized()
		author := protoClient{name: "author", text: file(false, false)}
		clients := []protoClient{
			{"java", file(true, true), "", true}, {"java", file(true, true), "?normalize=true", false}, {"javascript", descriptor, "", false},
			{"python", descriptor, "", true}, {"python", descriptor, "?normalize=true", true}, author,
		}
		r.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
		// check requires that the broker, and unless it may report an ambiguity every reader, finds what a client wrote.
		check := func(writer protoClient, e rules.Entry, mayReport bool) {
			parsed, err := format.Parse(format.Protobuf, e.Schema, nil)
			if err != nil || strings.Contains(e.Schema, "1e+06") {
				t.Fatalf("seed %d: %v\n%s", seed, err, e.Schema)
			}
			readers := map[string]map[string][]int{"java": declaredIndexes(e.Schema)}
			for _, name := range []string{"python", "javascript"} {
				served, _ := b.protobuf(protoClient{name: name}, "GET", fmt.Sprintf("/schemas/ids/%d?format=serialized", e.ID))
				readers[name] = descriptorIndexes(t, served.Schema, name == "python")
			}
			written := map[string][]int{}
			root.indexes(written, []int{0}, writer.countsEntries)
			for name, path := range written {
				indexes, _, _ := format.ParseIndexes(format.AppendIndexes(nil, path))
				switch m, err := parsed.Message(indexes); {
				case err != nil && mayReport && strings.Contains(err.Error(), "is ambiguous"):
					ambiguous++
				case err != nil || string(m.Name()) != name:
					t.Fatalf("seed %d: %s%s wrote %s as %v, and the broker finds %v (%v) in\n%s", seed, writer.name, writer.query, name, path, m, err, e.Schema)
				}
				for reader, found := range readers {
					if !slices.Equal(found[name], path) && !(mayReport && parsed.Disputed()) {
						t.Fatalf("seed %d: %s%s wrote %s as %v, and %s has it at %v in\n%s", seed, writer.name, writer.query, name, path, reader, found[name], e.Schema)
					}
				}
			}
		}
		for _, client := range clients {
			e, _ := b.protobuf(client, "POST", "/subjects/all/versions")
			check(client, e, client == author)
			if again, _ := b.protobuf(protoClient{name: "java", text: e.Schema}, "POST", "/subjects/all"); again.ID != e.ID {
				t.Fatalf("seed %d: the served text of id %d has id %d", seed, e.ID, again.ID)
			}
			for _, other := range clients {
				if found, status := b.protobuf(other, "POST", "/subjects/all"); status == http.StatusOK {
					check(other, found, true)
				} else if other == client {
					t.Fatalf("seed %d: %s does not find its schema", seed, client.name)
				}
			}
		}
		// Java's deserializer and Connect's converter print the author's text again.
		b = newController(t, feature.Level6).broker(t)
		e, _ := b.protobuf(author, "POST", "/subjects/one/versions")
		for _, path := range []string{"/subjects/one", "/subjects/one/versions", "/subjects/other/versions"} {
			if found, _ := b.protobuf(protoClient{name: "java", text: file(true, false)}, "POST", path); found.ID != e.ID {
				t.Fatalf("seed %d: %s gives Java's print id %d, not %d:\n%s", seed, path, found.ID, e.ID, e.Schema)
			}
		}
		author.countsEntries = true // Python's serializer with use.latest.version
		check(author, e, true)
	}
	if ambiguous == 0 {
		t.Error("no index was ambiguous")
	}
}

// The text is in the form that release 0.3 stored for all of these clients.
func TestStoredProtobufKeepsItsID(t *testing.T) {
	t.Parallel()
	const stored = "syntax = \"proto2\";\nmessage M {\n  map<string, int32> f0 = 1;\n  optional double f1 = 2 [default = 1e+06];\n  message A {\n  }\n  message B {\n  }\n}\n"
	c := newController(t, feature.Level6)
	c.must(t, meta.ChangeSchemas{
		Schemas: []meta.Schema{{ID: 7, GUID: meta.SchemaGUID{1}, Type: "PROTOBUF", Text: stored}},
		Added:   []meta.SubjectVersion{{Subject: "s", Version: 1, ID: 7}},
	})
	b := c.broker(t)
	source := protoElement{name: "M", children: []protoElement{
		{kind: "map", name: "f0", number: 1}, {kind: "field", name: "f1", number: 2}, {kind: "message", name: "A"}, {kind: "message", name: "B"},
	}}
	parsed, _ := format.Parse(format.Protobuf, stored, nil)
	descriptor, _ := parsed.Serialized()
	java := `syntax = "proto2"; ` + source.print(true, true)
	for _, client := range []protoClient{
		{name: "author", text: stored}, {name: "java", text: java}, {name: "java", text: java, query: "?normalize=true"},
		{name: "python", text: descriptor}, {name: "javascript", text: descriptor},
	} {
		for _, path := range []string{"/subjects/s", "/subjects/s/versions"} {
			if e, _ := b.protobuf(client, "POST", path); e.ID != 7 || !strings.Contains(e.Schema, "1e06") {
				t.Errorf("%s%s, %s: id %d\n%s", client.name, client.query, path, e.ID, e.Schema)
			}
		}
	}
	if _, err := parsed.Encode([]byte("{}"), "M.B"); err != nil {
		t.Error(err)
	}
	e, _ := b.protobuf(protoClient{text: `syntax = "proto2"; message M { message A {} message B {} map<string, int32> f0 = 1; optional double f1 = 2 [default = 1000000]; }`},
		"POST", "/subjects/s/versions")
	if e.ID != 8 {
		t.Errorf("the text with its messages first has id %d", e.ID)
	}
}
