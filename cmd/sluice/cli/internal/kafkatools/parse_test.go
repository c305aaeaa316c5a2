package kafkatools

import (
	"bytes"
	"maps"
	"strings"
	"testing"
)

// FuzzFlags checks that a value arrives unchanged in each spelling, and that no command line panics.
func FuzzFlags(f *testing.F) {
	for _, seed := range []string{"orders", "a=b", "--list", "-1", "", "a,b", "--topic a -- --sync=", "--compression-codec --topic"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		for _, args := range [][]string{{"--topic", text}, {"-topic", text}, {"--topic=" + text}} {
			flags := newFlags(topicFlags)
			if err := flags.parse(args, ""); err != nil || flags.get("topic") != text || flags.has("list") {
				t.Errorf("%q: the topic is %q, %v", args, flags.get("topic"), err)
			}
		}
		for _, tool := range tools() {
			newFlags(tool.flags).parse(strings.Fields(text), tool.verb)
		}
	})
}

// FuzzSplitSettings checks that accepted settings survive being written with brackets and parsed again.
func FuzzSplitSettings(f *testing.F) {
	for _, seed := range []string{"a=1", "a=[1,2], b=3", "a=[b=1,c=2]", "a=", "a", "a=[1", "a=[1]x", "=1"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		values, err := splitSettings(text)
		var pairs []string
		for key, value := range values {
			if strings.Contains(value, "]") {
				return
			}
			pairs = append(pairs, key+"=["+value+"]")
		}

		if again, _ := splitSettings(strings.Join(pairs, ",")); err == nil && !maps.Equal(values, again) {
			t.Errorf("%q gives %q, and then %q", text, values, again)
		}
	})
}

// FuzzLineFormat checks that the consumer prints a line as the producer has read it.
func FuzzLineFormat(f *testing.F) {
	for _, seed := range []string{"h:1,i:2\tk\tv", "h:\t\t", "h:1\tk\tv\tw", "h\tk\tv", "v"} {
		f.Add([]byte(seed))
	}
	in := lineFormat{afterHeaders: []byte("\t"), afterKey: []byte("\t"), betweenHeaders: []byte(","), afterHeaderID: []byte(":")}
	out := recordFormat{headers: true, key: true, value: true, betweenFields: "\t", betweenHeaders: ",", null: "null"}

	f.Fuzz(func(t *testing.T, line []byte) {
		if r, err := in.parse(line); err == nil && !bytes.Equal(out.append(nil, r), line) {
			t.Errorf("%q is printed as %q", line, out.append(nil, r))
		}
	})
}
