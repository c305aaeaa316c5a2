package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	mentionsBytes = regexp.MustCompile(`(?i)\b(bytes?|size|throttle|[kmg]i?b)\b`)
	mentionsTime  = regexp.MustCompile(`(?i)\b(time|timeout|duration|delay|interval|ms|(milli)?seconds|minutes|hours|days)\b`)
)

// checkUnits compares a flag with a plain pflag flag, whose syntax was that of release 0.6, and then tries units.
func checkUnits(t *testing.T, name string, f *pflag.Flag) {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	var released, rejected []string
	var accepted map[string]string
	switch kind := f.Value.Type(); kind {
	case "duration":
		plain.Duration(f.Name, 0, "")
		released = []string{"0", "-5s", "+1.5h", "30m", "1h2m3s4ms5us6ns", "2562047h47m16.854775807s"}
		accepted = map[string]string{"1d": "24h0m0s", "1d12h": "36h0m0s", "1 d": "24h0m0s", "1 min 10 s": "1m10s"}
		rejected = []string{"10", "1M", "1h30", "10MB", "106752d"}
	case "size":
		plain.Int64(f.Name, 0, "")
		released = []string{"0", "-1", "+5", "010", "0x1B", "1_000", "2147483647"}
		accepted = map[string]string{"50MB": "50000000", "50MiB": "52428800", "1gb": "1000000000", "1.5 kB": "1500"}
		rejected = []string{"50M", "50m", "50Mb", "1.5", "1d", "10EB"}
	default:
		text := f.Name + " " + f.Usage
		numeric := strings.Contains(kind, "int") || strings.Contains(kind, "float")
		if numeric && (mentionsBytes.MatchString(text) || mentionsTime.MatchString(text)) {
			t.Errorf("%s takes no unit: declare it with DurationVar, or call acceptSize or acceptRate", name)
		}
		return
	}

	for _, text := range released {
		if err := plain.Set(f.Name, text); err != nil {
			t.Fatal(err)
		}
		accepted[text] = plain.Lookup(f.Name).Value.String()
	}
	for text, want := range accepted {
		if err := f.Value.Set(text); err != nil || f.Value.String() != want {
			t.Errorf("%s %q is %s (%v), want %s", name, text, f.Value, err, want)
		}
	}
	for _, text := range rejected {
		if f.Value.Set(text) == nil {
			t.Errorf("%s %q is accepted as %s", name, text, f.Value)
		}
	}
}

func TestEveryFlagTakesUnits(t *testing.T) {
	kinds := map[string]int{}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			kinds[f.Value.Type()]++
			checkUnits(t, cmd.CommandPath()+" --"+f.Name, f)
		})
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	e := &env{ctx: t.Context(), stdout: &buffer{}, stderr: &buffer{}}
	visit(e.root())

	if kinds["duration"] == 0 || kinds["size"] == 0 {
		t.Errorf("the command tree has only these flags: %v", kinds)
	}
}

func TestRelativeTimesTakeUnits(t *testing.T) {
	f := start(t)
	f.ok("", words("queue create jobs --timeout 1d")...)
	f.ok("job\n", words("produce jobs --max-message-bytes 1MB --timeout 1d")...)
	f.now = func() time.Time { return time.Now().Add(35 * time.Hour) }

	for ago, reachesJob := range map[string]bool{
		"1d12h": true, "1 d 12 h": true, "35 h 30 min": true, "1.5d": true, "100d": true, "1d10h": false, "5 min": false,
	} {
		if got := f.ok("", "consume", "jobs", "-o", "@-"+ago+":end"); (got == "job\n") != reachesJob {
			t.Errorf("consume from %s ago printed %q", ago, got)
		}
		if r := f.run("", "queue", "replay", "jobs", "--dry-run", "--since", ago); (r.code == 0) != reachesJob || r.code == exitUsage {
			t.Errorf("replay since %s: exit %d: %s", ago, r.code, r.errOut)
		}
	}
}
