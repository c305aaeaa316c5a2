package authn

import (
	"strings"
	"testing"
)

func TestLockout(t *testing.T) {
	const (
		onlyScram = "sasl.enabled.mechanisms=SCRAM-SHA-512"
		addScram  = "--add-scram 'SCRAM-SHA-512=["
	)
	for name, c := range map[string]struct {
		settings []string
		want     string
	}{
		"no user":             {settings: []string{onlyScram}, want: addScram},
		"PLAIN without users": {settings: []string{onlyScram + ",PLAIN"}, want: addScram},
		"an open controller listener": {
			settings: []string{
				onlyScram, "listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:1", "controller.listener.names=PLAINTEXT",
			},
			want: addScram,
		},
		"a user of another mechanism": {
			settings: []string{onlyScram, "sluice.bootstrap.scram=SCRAM-SHA-256=[name=a,password=p]"},
			want:     "the mechanism of an existing user",
		},
		"a SCRAM user":     {settings: []string{onlyScram, "sluice.bootstrap.scram=SCRAM-SHA-512=[name=a,password=p]"}},
		"a PLAIN user":     {settings: []string{plainJAAS + PlainModule + ` required user_a="p";`}},
		"OAuth":            {settings: oauthSettings("file://" + writeFile(t, `{"keys":[]}`))},
		"an open listener": {settings: []string{onlyScram, "listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:1"}},
		"no SASL":          {settings: []string{onlyScram, "listeners=PLAINTEXT://127.0.0.1:0"}},
	} {
		got := newService(t, c.settings...).Lockout()
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if warnings := CheckFirstStart(newStatic(t, c.settings...)); (len(warnings) == 0) != (c.want == "") {
			t.Errorf("%s: the warnings are %v", name, warnings)
		}
	}
}
