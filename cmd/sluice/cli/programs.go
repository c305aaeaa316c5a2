package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kafkatools"
)

// program returns the function that runs another program in Sluice's place, or nil. It receives the arguments after the name.
func program(name string) func(e *env, args []string) error {
	switch {
	case slices.Contains(kafkatools.Names(), name):
		return func(e *env, args []string) error { return e.kafkaTool(name, args) }
	}
	return nil
}

// withLinkName puts a command's name before its arguments if the binary was called through a link such as kafka-topics or kafka-topics.sh.
func withLinkName(calledAs string, args []string) []string {
	if name := strings.TrimSuffix(filepath.Base(calledAs), ".sh"); program(name) != nil {
		return append([]string{name}, args...)
	}
	return args
}

// execute runs one command line, and returns its exit code.
func (e *env) execute(args []string) int {
	e.ctx, e.abort = context.WithCancelCause(e.ctx)
	defer e.abort(nil)

	if len(args) > 0 {
		if run := program(args[0]); run != nil {
			return e.exit(run(e, args[1:]))
		}
	}

	root := e.root()
	root.SetArgs(args)
	return e.exit(root.Execute())
}
