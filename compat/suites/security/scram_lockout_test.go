package security

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestScramWithoutUsersNamesTheRemedy uses settings whose users kafka-storage format would have created.
func TestScramWithoutUsersNamesTheRemedy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const remedy = "--add-scram 'SCRAM-SHA-512="
		o := cluster.Options{Dir: t.TempDir(), Overrides: []string{
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		}}
		first := cluster.New(t, o)
		file := tlsFile(t, strings.Join(o.Overrides, "\n")+"\nlisteners=PLAINTEXT://"+first.Address())
		lintWarns := func() bool {
			out, err := site.Command(t, "config", "lint", file, "--data", first.DataDir()).CombinedOutput()
			if err != nil {
				t.Fatalf("lint: %v: %s", err, out)
			}
			return strings.Contains(string(out), remedy)
		}
		if !lintWarns() {
			t.Error("lint does not name the remedy")
		}

		first.Restart()
		site.AwaitOutput(t, first, remedy)
		site.Must(t, first.Stop())

		o.Args = []string{"--add-scram", "SCRAM-SHA-512=[name=admin,password=" + loginPassword + "]"}
		second := cluster.Start(t, o)
		login := tlsFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
			"sasl.username=admin\nsasl.password="+loginPassword)
		site.Of(t, second).With("--command-config", login).Sluice("topic list")
		if n := strings.Count(second.Output(), remedy); n != 1 {
			t.Errorf("the log of both starts has %d warnings, want 1", n)
		}
		if lintWarns() {
			t.Error("lint warns of a directory that has users")
		}
	})
}
