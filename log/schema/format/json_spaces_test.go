package format

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

func TestWhiteSpaceOfEitherReadingIsAccepted(t *testing.T) {
	const spaced = `"a\u00a0b"`
	for _, c := range []struct {
		schema, value string
		valid         bool
	}{
		{`{"pattern":"^\\S+\\s\\S+$"}`, spaced, true},
		{`{"pattern":"^\\S+\\s\\S+$"}`, "\"a\u3000b\"", true},
		{`{"pattern":"^[\\w\\s-]+$"}`, `"a-\u000b"`, true},
		{`{"pattern":"^(?=.*\\s)a"}`, spaced, true},
		{`{"$ref":"name"}`, spaced, true},
		{`{"pattern":"\\s","required":[]}`, spaced, true},
		{`{"patternProperties":{"\\s":true},"additionalProperties":false}`, `{` + spaced + `:1}`, true},

		// Only RE2's reading accepts these.
		{`{"pattern":"^\\S+$"}`, spaced, true},
		{`{"pattern":"^[^\\s]+$"}`, spaced, true},
		{`{"not":{"pattern":"\\s"}}`, spaced, true},
		{`{"oneOf":[{"pattern":"\\s"},{"pattern":"a"}]}`, spaced, true},
		{`{"if":{"pattern":"\\s"},"then":false}`, spaced, true},
		{`{"patternProperties":{"\\s":false}}`, `{` + spaced + `:1}`, true},

		{`{"pattern":"\\s"}`, `"a\u200bb"`, false},
		{`{"pattern":"\\s"}`, `"a\\u00a0b"`, false},
		{`{"pattern":"\\s"}`, `"a\u00`, false},
		{`{"pattern":"\\s","maxLength":2}`, spaced, false},
		{`{"allOf":[{"pattern":"\\s"},{"pattern":"^\\S+$"}]}`, spaced, false},
	} {
		s, err := Parse(JSON, c.schema, []Reference{{Name: "name", Text: `{"pattern":"\\s"}`}})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Validate([]byte(c.value)); (err == nil) != c.valid {
			t.Errorf("%s with %s: %v", c.schema, c.value, err)
		}
	}
}

func TestWidenSpacesChangesOnlyTheExtraSpaces(t *testing.T) {
	for _, pattern := range []string{
		`\s`, `\S`, `[\s]`, `[^\s]`, `[\S]`, `[^\S\n]`, `[\s-z]`, `[\S-z]`, `[]\s]`, `[^]\s]`, `[[:digit:]\s]`, `[[\s]`, `[a]|\s`, `\[|\s`,
	} {
		narrow := regexp.MustCompile("^(?:" + pattern + ")$")
		wide := regexp.MustCompile(widenSpaces(narrow.String()))
		for c := range rune(0x10100) {
			isSpace := unicode.Is(unicode.Zs, c) || strings.ContainsRune("\t\v\f\r\u2028\u2029\ufeff", c) // as ECMA-262 defines it
			like := c
			if isSpace {
				like = ' '
			}
			if wide.MatchString(string(c)) != narrow.MatchString(string(like)) {
				t.Fatalf("%s is wrong for %U", pattern, c)
			}
		}
	}

	for _, pattern := range []string{`\\s`, `\Q\s\E`, `\Q\s`, `s\`} {
		if got := widenSpaces(pattern); got != pattern {
			t.Errorf("%s became %s", pattern, got)
		}
	}
}
