package kerberos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

const sampleConfig = `[libdefaults]
# default_realm = OLD.TEST
  application = {
    default_realm = NESTED.TEST
  }
  default_realm = A.TEST
  default_realm = LATER.TEST
[realms]
  A.TEST = {
    kdc = one.a.test
    auth_to_local_names = {
      kdc = user
    }
    kdc = [::1]:750
  }
[domain_realm]
  .b.test = B.TEST
  special.b.test = C.TEST
`

func TestConfigForms(t *testing.T) {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "site.conf"), []byte(sampleConfig), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "a.conf.bak"), []byte("[libdefaults]\ndefault_realm = BACKUP"), 0o600))

	for name, text := range map[string]string{
		"plain":      sampleConfig,
		"Windows":    "\ufeff" + strings.ReplaceAll(sampleConfig, "\n", "\r\n"),
		"UTF-16":     "\xff\xfe" + strings.Join(strings.Split(sampleConfig, ""), "\x00") + "\x00",
		"comments":   "A title\n" + strings.ReplaceAll(sampleConfig, "\n", "\t# note\n; more\n"),
		"quotes":     strings.ReplaceAll(sampleConfig, " = A.TEST", `="A.TEST"`),
		"braces":     strings.ReplaceAll(sampleConfig, " {", "\n{"),
		"include":    "include " + kerberostest.File(t, sampleConfig),
		"includedir": "includedir " + dir,
	} {
		c, err := ReadConfig(kerberostest.File(t, text))
		check(t, err)

		got := []string{c.DefaultRealm, c.realmOf("x.y.b.test"), c.realmOf("special.b.test"), c.realmOf("ab.test")}
		got = append(got, c.kdcs["A.TEST"]...)
		if !slices.Equal(got, []string{"A.TEST", "B.TEST", "C.TEST", "", "one.a.test", "[::1]:750"}) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestInvalidConfig(t *testing.T) {
	file := kerberostest.File(t, "")
	for text, want := range map[string]string{
		"include " + file:                       "more than 100 files",
		"include " + file + ".missing":          "no such file",
		"[\x00l\x00":                            "UTF-16",
		"[libdefaults]\ndefault_realm: A":       "line 2",
		"[libdefaults]\ndefault_realm = “A”":    "not a realm",
		"[realms]\nA = {\n[libdefaults]":        "line 3",
		"[realms]\n" + strings.Repeat("{", 100): "line 2",
	} {
		check(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := ReadConfig(file)
		wantError(t, err, want)
	}
}
