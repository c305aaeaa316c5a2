package schemas

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestDemoStartsWithReadOnlyRegistryOnBinary(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
	defer cancel()
	demo := exec.CommandContext(ctx, cluster.Binary(t), "dev", "--demo", "--port", "0", "--override", "sluice.http.read.only=true")
	demo.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	stderr, err := demo.StderrPipe()
	site.Must(t, err)
	site.Must(t, demo.Start())
	var output strings.Builder
	started := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		output.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), "the demo writes plain JSON") {
			started = true
			cancel()
		}
	}
	if err := demo.Wait(); !started {
		t.Fatalf("the demo ended with %v:\n%s", err, output.String())
	}
}
