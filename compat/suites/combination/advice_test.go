package combination

import (
	"slices"
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	const stalled = "restore the source, or run sluice mirror pause standby; if the source is lost, run sluice mirror promote standby --force"
	isCommand := func(words string) bool { return !strings.HasPrefix(words, "apply ") }
	for _, c := range []struct {
		text   string
		stands bool
		want   []string
	}{
		{"start the brokers that are down", true, nil},
		{`repeat lost changes, then run "sluice cluster confirm-settings"`, true, []string{"cluster confirm-settings"}},
		{"run sluice remote verify and then sluice remote claim.", true, []string{"remote verify", "remote claim"}},
		{"run sluice apply with it", true, []string{"apply"}},
		{`run "sluice topic alter TOPIC -c a=b"`, true, []string{"topic alter jobs -c a=b"}},
		{`cannot decode offsets 10 to 19; to skip the batch, seek group "g" past it`, true, []string{"group seek g --topic jobs:1 --to 20"}},
		{stalled, false, []string{"mirror pause standby"}},
		{stalled, true, []string{"mirror pause standby", "mirror promote standby --force"}},
	} {
		if got := (complaint{c.text, "g", []string{"jobs/1"}, c.stands}).commands([]string{"standby"}, isCommand); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.text, got, c.want)
		}
	}
	if got := retries("redrive d --yes", "pass --yes; to continue, add --skip-missing"); !slices.Equal(got, []string{"redrive d --yes --skip-missing"}) {
		t.Errorf("got the retries %q", got)
	}
}
