package authn

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestJAASEntry(t *testing.T) {
	entry, err := ParseJAASEntry("// ends with CR\r" + `a.B REQUIRED // comment
		bare=word /* x="y" */ quoted = "a;b // c" 'user_a@b'='it\'s' escapes="\\\"\t\101\400\q" empty="";`)
	want := map[string]string{"bare": "word", "quoted": "a;b // c", "user_a@b": "it's", "escapes": "\\\"\tA 0q", "empty": ""}
	if err != nil || entry.Module != "a.B" || !maps.Equal(entry.Options, want) {
		t.Errorf("got %q, %v", entry, err)
	}
	for text, expected := range map[string]string{
		"":                        "a login module",
		"a.B x=y;":                "required",
		"a.B required\n x=y":      "line 2, column 5: expected an option or ';'",
		"a.B required x;":         "'='",
		"a.B required x=;":        "a value",
		`a.B required x="y;`:      "a closing quote",
		"a required; b required;": "one login module",
	} {
		if _, err := ParseJAASEntry(text); err == nil || !strings.Contains(err.Error(), expected) {
			t.Errorf("%q: got %v, want %q", text, err, expected)
		}
	}
}

// FuzzJAAS checks that errors never quote the input and that any password can be written in quotes.
func FuzzJAAS(f *testing.F) {
	for _, seed := range []string{`S { a required p="canary"; b optional; }; T {};`, `a required p="x" canary;`, `S{};S{};`, `/*`, `"\`} {
		f.Add(seed)
	}
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	f.Fuzz(func(t *testing.T, text string) {
		_, fileErr := parseJAASFile(text)
		_, entryErr := ParseJAASEntry(text)
		for _, err := range []error{fileErr, entryErr} {
			if err != nil && strings.Contains(err.Error(), "canary") {
				t.Fatalf("the error quotes the input: %v", err)
			}
		}
		sections, err := parseJAASFile(`S { m required p="` + quote.Replace(text) + `"; };`)
		if err != nil || sections["S"][0].Options["p"] != text {
			t.Fatalf("got %q, %v", sections, err)
		}
	})
}

func TestInvalidMappingRules(t *testing.T) {
	for _, text := range []string{
		"default", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:a)(b/c/", "RULE:(?!a).*/b/", "RULE:[a-z&&[^a]]+/b/",
		"RULE:a/$/", "RULE:a/${missing}/", "DEFAULT DEFAULT",
	} {
		if _, err := parseMappingRules(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

// FuzzMappingRules checks that any accepted rules can be applied, and that a rule matches whole subjects only.
func FuzzMappingRules(f *testing.F) {
	f.Add(`RULE:^CN=(.*?),OU=(?<u>.*)$/$1@${u}$7/L, DEFAULT`, "CN=A,OU=b")
	f.Add(`RULE:.*/\$/U,RULE://`, "CN=a/$1")
	f.Fuzz(func(t *testing.T, text, subject string) {
		if rules, err := parseMappingRules(text); err == nil {
			if _, ok := append(rules, mappingRule{}).apply(subject); !ok {
				t.Fatal("DEFAULT did not match")
			}
		}
		if subject == "" || !utf8.ValidString(subject) {
			return
		}
		rules, err := parseMappingRules("RULE:(" + strings.ReplaceAll(regexp.QuoteMeta(subject), "/", `\/`) + ")/<$1>/")
		if name, _ := rules.apply(subject); err != nil || name != "<"+subject+">" {
			t.Fatalf("got %q, %v", name, err)
		}
		if name, ok := rules.apply(subject + "x"); ok {
			t.Fatalf("a longer subject maps to %q", name)
		}
	})
}

// FuzzCredentials feeds arbitrary text to the parsers of SASL messages and of sluice.bootstrap.scram.
func FuzzCredentials(f *testing.F) {
	for _, seed := range []string{
		"\x00alice\x00canary", "n,,n=admin,r=canary,tokenauth=true", "n,,canary,r=", "n,a=x,\x01auth=Bearer canary\x01\x01",
		`SCRAM-SHA-256=[name=a,password="b,]",iterations=4096]`, "SCRAM-SHA-256=[name=a,password=b,canary]",
	} {
		f.Add(seed, "c=biws,r=canary,p=AAAA")
	}
	s := newService(f, oauthSettings("file:"+writeFile(f, "unreadable"))...)
	f.Fuzz(func(t *testing.T, first, second string) {
		if _, err := parseBootstrap(first); err != nil && strings.Contains(err.Error(), "canary") {
			t.Fatalf("the error quotes the input: %v", err)
		}
		for _, m := range s.Listener("SASL_PLAINTEXT").Mechanisms {
			exchange := m.Start()
			step := exchange(t.Context(), []byte(first))
			if step.Err == nil && step.Identity == nil {
				step = exchange(t.Context(), []byte(second))
			}
			if step.Identity != nil || step.Err == nil || strings.Contains(step.Err.Error(), "canary") {
				t.Fatalf("%s: got %+v", m.Name, step)
			}
		}
	})
}
