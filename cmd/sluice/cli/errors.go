package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// The exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitDenied      = 5
	exitUnreachable = 6
	exitInterrupted = 130
)

// exitError is an error with the exit code it means.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func failf(code int, format string, args ...any) error {
	return &exitError{code, fmt.Errorf(format, args...)}
}

func usagef(format string, args ...any) error { return failf(exitUsage, format, args...) }

// exit says what went wrong and gives the exit code. A reader of our output that is gone is no
// news, as it is none to a program that SIGPIPE ends.
func (e *env) exit(err error) int {
	if refusal, ok := errors.AsType[*oldBrokerError](context.Cause(e.ctx)); ok {
		err = &exitError{code: exitFailed, err: refusal}
	}

	switch {
	case err == nil:
		return 0
	case errors.Is(err, syscall.EPIPE):
		return exitFailed
	case errors.Is(err, context.Canceled) && e.ctx.Err() != nil:
		return exitInterrupted
	}
	if text := strings.TrimSpace(errorText(err)); text != "" {
		text = "sluice: " + text
		if e.logsToJournal() {
			text = loggers.JournalError(text)
		}
		fmt.Fprintln(e.stderr, text)
	}
	return codeOf(err)
}

var exitCodes = map[ops.Kind]int{
	ops.Failed: exitFailed, ops.Invalid: exitUsage, ops.NotFound: exitNotFound,
	ops.Conflict: exitConflict, ops.Denied: exitDenied, ops.Unavailable: exitUnreachable,
}

// codeOf finds the exit code of an error: its own, or the one that its cause means.
func codeOf(err error) int {
	if x, ok := errors.AsType[*exitError](err); ok {
		return x.code
	}
	return exitCodes[ops.KindOf(err)]
}

func kafkaf(subject string, err error, said string) error { return ops.Explain(subject, err, said) }

// parsing is what Go's number parser says of itself.
var parsing = regexp.MustCompile(`strconv\.\w+: parsing "[^"]*": `)

// flagError names the nearest flag to one that is not known.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); len(args) > 0 && guessed(cmd, args[0]) != "" && cmd.HasSubCommands() { // The flag is the guessed command's.
		return unknownCommand(cmd, args[0])
	}
	text := err.Error()
	if unknown, ok := strings.CutPrefix(text, "unknown flag: --"); ok {
		hint := cmp.Or(guessed(cmd, "--"+unknown), suggestFlag(cmd, unknown))
		if hint == "" {
			hint = fmt.Sprintf("; see %q", cmd.CommandPath()+" --help")
		}
		return usagef("unknown flag --%s for %q%s", unknown, cmd.CommandPath(), hint)
	}
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && isOutOfRange(invalid) {
		text = strings.TrimSuffix(text, invalid.Unwrap().Error()) + "value out of range"
	}
	return usagef("%s; see %q", parsing.ReplaceAllString(text, ""), cmd.CommandPath()+" --help")
}

// isOutOfRange reports whether pflag demands an integer of a value that is one.
func isOutOfRange(invalid *pflag.InvalidValueError) bool {
	_, isInteger := new(big.Int).SetString(invalid.GetValue(), 0)
	return isInteger && strings.HasSuffix(invalid.Error(), " integer")
}
