package cli

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"
)

// savedForms returns a text as Notepad and PowerShell save it. The names are valid for topics and users.
func savedForms(t *testing.T, text string) map[string]string {
	text = utf8BOM + strings.ReplaceAll(text, "\n", "\r\n")
	forms := map[string]string{"bom": text}
	for name, order := range map[string]unicode.Endianness{"little": unicode.LittleEndian, "big": unicode.BigEndian} {
		encoded, err := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		forms[name] = encoded
	}
	return forms
}

func TestSavedPasswords(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sluice.bootstrap.scram=SCRAM-SHA-256=[name=ada,password=secret]")
		clean := f.inputFile("secret\n")
		for name, saved := range savedForms(t, "secret\n") {
			f.ok(saved, "user", "create", name, "--user", "ada", "--password-file", f.inputFile(saved))
			f.ok("", "topic", "list", "--user", name, "--password-file", clean)
		}

		for _, saved := range savedForms(t, "sasl.username=ada\nsasl.password=secret\nsecurity.protocol=SASL_PLAINTEXT\n") {
			f.ok("", "topic", "list", "--command-config", f.inputFile(saved))
		}

		for saved, want := range map[string]int{"s\x00e\x00": exitUsage, "secret \n": exitUsage, "secret\n  \n": 0} {
			if r := f.run(saved, "user", "create", "eve", "--user", "ada", "--password-file", clean); r.code != want {
				t.Errorf("%q: %+v", saved, r)
			}
		}
	})
}

func TestSavedRecordsAndOffsets(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		for name, saved := range savedForms(t, "topics:\n  - name: orders\n    partitions: 1\n") {
			f.ok(saved, "apply", "-f", "-")
			f.ok(savedForms(t, `{"value":"café"}`+"\n")[name], "produce", "orders", "-J")
		}
		if got := f.ok("", "consume", "orders", "-e"); got != "café\ncafé\ncafé\n" {
			t.Errorf("got %q", got)
		}

		for group, saved := range savedForms(t, "Offsets of billing\n\nOffset;Topic;Partition\n2;orders;0\n") {
			f.ok(saved, "group", "seek", group, "--to-file", "-")
			if got := f.ok("", "group", "offsets", group, "-o", "name"); got != "orders/0/2\n" {
				t.Errorf("%s: got %q", group, got)
			}
		}
	})
}

func TestProduceJSONReadsConcatenatedFiles(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders", "-p", "1")

		f.ok(savedForms(t, `{"value":"a"}`+"\n")["bom"]+savedForms(t, `{"value":"b"}`+"\n")["bom"], "produce", "orders", "-J")
		if got := f.ok("", "consume", "orders", "-e"); got != "a\nb\n" {
			t.Errorf("got %q", got)
		}
	})
}

func TestYAMLKeepsText(t *testing.T) {
	odd := []string{"yes", "No", "~", "<<", "1:30", "0o7", "1e3", "2026-01-01", " a", "a\n b\n", "\uffff", "\ufeff", oddText, strings.Repeat("a b", 400)}
	text := rapid.OneOf(rapid.String(), rapid.SampledFrom(odd))
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.MapOf(text, text).Draw(t, "document")
		var written strings.Builder
		if err := writeYAML(&written, want); err != nil {
			t.Fatal(err)
		}

		var untyped map[string]any // A string that lacks its quotes gets another type.
		if err := yaml.Unmarshal([]byte(written.String()), &untyped); err != nil {
			t.Fatal(err)
		}
		var got map[string]string
		encoded, err := json.Marshal(untyped)
		if err != nil || json.Unmarshal(encoded, &got) != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q became %q", want, written.String())
		}
	})
}

func TestYAMLSuitsOtherParsers(t *testing.T) {
	for document, want := range map[string]string{
		// Without quotes, PyYAML reads the first two as a number and a time, and rejects the others.
		`"0x52908400098527886e0f7030069857d2e4169ee7"`: `"0x52908400098527886e0f7030069857d2e4169ee7"`,
		`"2026-01-01T12:00:00"`:                        `"2026-01-01T12:00:00"`,
		`"2026-13-01"`:                                 `"2026-13-01"`,
		`"="`:                                          `"="`,

		`"\ud83d\ude00"`:       `"\U0001F600"`,
		`18446744073709551616`: `18446744073709551616`,
	} {
		var written strings.Builder
		if err := writeYAML(&written, json.RawMessage(document)); err != nil || written.String() != want+"\n" {
			t.Errorf("%s became %q, %v", document, written.String(), err)
		}
	}
}
