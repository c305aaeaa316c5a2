package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/meta"
)

// passwordChange is the input of `user create` and `user password`.
type passwordChange struct {
	access.PasswordChange
	file string
}

func (e *env) userCreateCommand() *cobra.Command {
	change := &passwordChange{PasswordChange: access.PasswordChange{Create: true}}
	cmd := e.passwordCommand(change, &cobra.Command{
		Use:   "create USER",
		Short: "Create a SCRAM user",
		Example: `  sluice user create alice                # prompts for the password
  sluice user create alice --new-password-file alice.txt
  echo "$PASSWORD" | sluice user create alice --mechanism SCRAM-SHA-512`,
	})
	cmd.Flags().StringSliceVar(&change.Mechanisms, "mechanism", nil, "SCRAM-SHA-256 or SCRAM-SHA-512 (default both)")
	return cmd
}

func (e *env) userPasswordCommand() *cobra.Command {
	return e.passwordCommand(&passwordChange{}, &cobra.Command{
		Use:   "password USER",
		Short: "Change the password of all SCRAM credentials of a user",
		Example: `  sluice user password alice              # prompts for the password
  sluice user password alice --new-password-file alice.txt
  echo "$PASSWORD" | sluice user password alice --iterations 8192`,
	})
}

func (e *env) passwordCommand(change *passwordChange, cmd *cobra.Command) *cobra.Command {
	cmd.Long = "The password comes from --new-password-file, a prompt or standard input. Only its salted hash is sent."
	cmd.Args, cmd.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
	cmd.Annotations = map[string]string{clientVerb: "yes"}
	cmd.Flags().StringVar(&change.file, "new-password-file", "", "file with the new password")
	cmd.Flags().Int32Var(&change.Iterations, "iterations", 0, "hash iterations, 4096 to 16384 (default 4096, or unchanged)")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if n := change.Iterations; n != 0 && (n < meta.MinScramIterations || n > meta.MaxScramIterations) {
			return usagef("invalid --iterations %d: must be %d to %d", n, meta.MinScramIterations, meta.MaxScramIterations)
		}
		for i, name := range change.Mechanisms {
			change.Mechanisms[i] = strings.ToUpper(name)
			if _, ok := scramkey.Mechanism(change.Mechanisms[i]); !ok {
				return usagef("invalid --mechanism %q: use SCRAM-SHA-256 or SCRAM-SHA-512", name)
			}
		}
		password, err := e.newPassword(change.file)
		if err != nil {
			return err
		}
		change.Name, change.Password = args[0], password
		if err := change.Validate(); err != nil {
			return err
		}
		return e.admin(func(ctx context.Context, c *client) error {
			user, err := access.SetPassword(ctx, c.service(), change.PasswordChange)
			if err != nil {
				return err
			}
			done := "changed the password of"
			if change.Create {
				done = "created"
			}
			e.say("%s user %s (%s)", done, user.Name, user.Mechanisms())
			return nil
		})
	}
	return cmd
}

func (e *env) newPassword(file string) (password string, err error) {
	if file != "" {
		return readSecret(file)
	}
	input, ok := e.stdin.(*os.File)
	if !ok || !term.IsTerminal(int(input.Fd())) {
		text, err := e.readText("-")
		if err != nil {
			return "", usagef("standard input: %w", err)
		}
		return onlyLine("standard input", text)
	}
	// In raw mode Ctrl-C ends the prompt instead of the process, so the terminal is always restored.
	state, err := term.MakeRaw(int(input.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, term.Restore(int(input.Fd()), state)) }()
	terminal := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{input, e.stderr}, "")
	var entered [2]string
	for i, prompt := range []string{"New password: ", "Repeat it: "} {
		if entered[i], err = terminal.ReadPassword(prompt); err != nil {
			return "", failf(exitInterrupted, "no password entered")
		}
	}
	if entered[0] != entered[1] {
		return "", usagef("the passwords differ")
	}
	return entered[0], nil
}
