package cli

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/log/vfs"
)

// Surroundings let a test run commands and brokers inside its own process. A zero field means the real part.
// The commands dev, local and kubernetes always use the kernel's network.
type Surroundings struct {
	// Machine is that of a broker. Other commands use only its network.
	node.Machine
	// WrapFS wraps the file system of a data directory, for a broker and for the offline commands that change one.
	WrapFS func(vfs.FS) vfs.FS
	// Hangups replaces SIGHUP. If it is set, a broker leaves the signals and the timer slack of the process alone.
	Hangups <-chan os.Signal
}

// Run is Main with these surroundings. The end of ctx replaces SIGTERM.
func (s Surroundings) Run(ctx context.Context, args, environ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	e := &env{ctx: roundtrip.Measuring(ctx), environ: environ, stdin: stdin, stdout: stdout, stderr: stderr, now: time.Now, surroundings: s}
	return e.execute(args)
}
