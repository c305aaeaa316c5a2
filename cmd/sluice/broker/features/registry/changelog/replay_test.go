package changelog

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
)

// topic returns records from lines of the form "key value". A line without a value is a tombstone.
func topic(lines ...string) (records []record) {
	for offset, line := range lines {
		key, value, ok := strings.Cut(line, " ")
		r := record{offset: int64(offset), key: []byte(key)}
		if ok {
			r.value = []byte(value)
		}
		records = append(records, r)
	}
	return records
}

func version(subject string, version, id int, text string) string {
	return fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1} {"subject":%[1]q,"version":%[2]d,"id":%d,"schema":%q,"deleted":false}`,
		subject, version, id, text)
}

func replayed(t testing.TB, from *meta.Schemas, records []record) (*meta.Schemas, string) {
	t.Helper()
	cmd := replay(from, records)
	s, err := from.With(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return s, cmd.FollowProblem
}

func versions(s *meta.Schemas) string { return fmt.Sprint(s.Since(meta.Empty().Schemas()).Updated) }

func TestReplay(t *testing.T) {
	first := version("a", 1, 5, `"int"`)
	for name, c := range map[string]struct {
		lines         []string
		want, problem string
	}{
		"any order of fields": {[]string{first, `{"magic":1,"version":1,"subject":"a","keytype":"SCHEMA"}`}, "[]", ""},
		"soft deletion up to a version": {[]string{first, version("a", 2, 6, `"long"`),
			`{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}`}, "[{a 1 5 true} {a 2 6 false}]", ""},
		"clear": {[]string{first, version("ab", 1, 5, `{"type":"int"}`), `{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"version":1}`,
			`{"keytype":"CLEAR_SUBJECT","subject":"a","magic":0} {"subject":"a"}`}, "[{ab 1 5 false}]", ""},
		"other key types": {[]string{`{"keytype":"NOOP","magic":0}`, `{"keytype":"ASSOC","magic":0} {}`, first}, "[{a 1 5 false}]", ""},
		"a lost race": {[]string{strings.Replace(first, `"magic":1`, `"magic":1,"seq":0,"node":1`, 1),
			strings.Replace(version("b", 1, 5, `"long"`), `"magic":1`, `"magic":1,"seq":0,"node":2`, 1)}, "[{a 1 5 false}]", ""},
		"a second text for an id": {[]string{first, version("b", 1, 5, `"long"`), version(":.x:b", 1, 5, `"long"`)},
			"[{:.x:b 1 5 false} {a 1 5 false}]", "offset 1: version 1 of subject \"b\" has id 5"},
		"a text that cannot be parsed": {[]string{version("a", 1, 5, "nonsense")}, "[{a 1 5 false}]", ""},
		"foreign records":              {[]string{"x y", version("a", 1, 0, `"int"`), first}, "[{a 1 5 false}]", "offset 0: the key"},
	} {
		s, problem := replayed(t, meta.Empty().Schemas(), topic(c.lines...))
		if got := versions(s); got != c.want || !strings.HasPrefix(problem, c.problem) || (problem == "") != (c.problem == "") {
			t.Errorf("%s: got %s and the problem %q", name, got, problem)
		}
	}
}

// TestOversizedRecords replays records that would make a snapshot of the metadata too large to load.
func TestOversizedRecords(t *testing.T) {
	huge := strings.Repeat("x", 2<<20)
	for _, line := range []string{version("a", 1, 9, huge), version(huge, 1, 9, `"int"`)} {
		s, problem := replayed(t, meta.Empty().Schemas(), topic(line, version("b", 1, 5, `"long"`)))
		if got := versions(s); got != "[{b 1 5 false}]" || problem == "" || s.HighestID("") != 9 {
			t.Errorf("got %.100s, the problem %q and the highest id %d", got, problem, s.HighestID(""))
		}
	}
}

func TestReferenceAfterItsReferrer(t *testing.T) {
	user := strings.Replace(version("a", 1, 2, `["null","F"]`), `"deleted"`, `"references":[{"name":"F","subject":"f","version":1}],"deleted"`, 1)
	s, problem := replayed(t, meta.Empty().Schemas(), topic(user, version("f", 1, 1, `{"type":"fixed","name":"F","size":1}`), user))
	if _, err := catalog.Parse(s, s.ByID("", 2)); err != nil || problem != "" || s.ByID("", 2).Invalid != "" {
		t.Error(err, problem)
	}
}

func TestPublishedBytes(t *testing.T) {
	want := topic(
		`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":5,`+
			`"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d","schemaType":"AVRO","schema":"\"string\"","deleted":false}`,
		`{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}`,
		`{"keytype":"MODE","subject":"a","magic":0} {"subject":"a","mode":"READONLY"}`)
	s, _ := replayed(t, meta.Empty().Schemas(), want)
	var got []record
	changes(meta.Empty().Schemas(), s, func(r record) bool {
		r.offset = int64(len(got))
		got = append(got, r)
		return true
	})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

// TestStandbyEqualsSource publishes random changes at random times, and replays the topic whole and compacted (L4).
func TestStandbyEqualsSource(t *testing.T) {
	empty := meta.Empty().Schemas()
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		source, published := rules.State{Schemas: empty, Compile: catalog.Parse}, empty
		var log []record
		for step := range 60 {
			subject := []string{"a", "b", ":.x:a"}[rng.IntN(3)]
			var cmd *meta.ChangeSchemas
			var err error
			switch rng.IntN(6) {
			case 0:
				_, cmd, err = source.DeleteSubject(subject, rng.IntN(2) == 0)
			case 1:
				_, cmd, err = source.DeleteVersion(subject, 1+rng.Int32N(3), rng.IntN(2) == 0)
			case 2:
				cmd, err = source.SetConfig(subject, rules.Config{Level: "NONE"}, nil)
			default:
				var v meta.SubjectVersion
				v, cmd, err = source.Register(subject, rules.Entry{Schema: fmt.Sprintf(`{"type":"int","n":%d}`, rng.IntN(5))}, false)
				if cmd != nil && v.ID == 0 {
					v.ID = source.Schemas.HighestID(v.Context()) + 1
					cmd.Schemas[0].ID = v.ID
				}
				if cmd != nil {
					cmd.Updated = []meta.SubjectVersion{v}
				}
			}
			if err == nil && cmd != nil {
				if source.Schemas, err = source.Schemas.With(*cmd); err != nil {
					t.Fatal(err)
				}
			}
			if rng.IntN(4) == 0 || step == 59 {
				changes(published, source.Schemas, func(r record) bool { log = append(log, r); return true })
				published = source.Schemas
			}
		}
		var compacted []record
		for i, r := range log {
			if r.value != nil && !slices.ContainsFunc(log[i+1:], func(later record) bool { return string(later.key) == string(r.key) }) {
				compacted = append(compacted, r)
			}
		}
		for _, records := range [][]record{log, compacted} {
			standby := empty
			for part := range slices.Chunk(records, 1+rng.IntN(9)) {
				var problem string
				if standby, problem = replayed(t, standby, part); problem != "" {
					t.Fatalf("seed %d: %s", seed, problem)
				}
			}
			got, want := standby.Since(empty), source.Schemas.Since(empty)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d:\n got %+v\nwant %+v", seed, got, want)
			}
		}
	}
}

func FuzzReplay(f *testing.F) {
	f.Add(version("a", 1, 5, `"int"`) + "\n" + `{"keytype":"NOOP","subject":"sluice-hidden::5"} {"id":5,"purged":true}`)
	f.Fuzz(func(t *testing.T, text string) {
		s, _ := replayed(t, meta.Empty().Schemas(), topic(strings.Split(text, "\n")...))
		changes(meta.Empty().Schemas(), s, func(record) bool { return true })
	})
}
