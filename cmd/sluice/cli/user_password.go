package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/term"

	"github.com/sluicelog/sluice/cmd/sluice/internal/authn"
	"github.com/sluicelog/sluice/controller/meta"
)

const maxPasswordBytes = 4096

// passwordChange is the input of `user create` and `user password`.
type passwordChange struct {
	create     bool
	file       string
	mechanisms []string
	iterations int32
}

func (e *env) userCreateCommand() *cobra.Command {
	change := &passwordChange{create: true}
	cmd := e.passwordCommand(change, &cobra.Command{
		Use:   "create USER",
		Short: "Create a SCRAM user",
		Example: `  sluice user create alice                # prompts for the password
  sluice user create alice --new-password-file alice.txt
  echo "$PASSWORD" | sluice user create alice --mechanism SCRAM-SHA-512`,
	})
	cmd.Flags().StringSliceVar(&change.mechanisms, "mechanism", nil, "SCRAM-SHA-256 or SCRAM-SHA-512 (default both)")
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
	cmd.Flags().Int32Var(&change.iterations, "iterations", 0, "hash iterations, 4096 to 16384 (default 4096, or unchanged)")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if n := change.iterations; n != 0 && (n < meta.MinScramIterations || n > meta.MaxScramIterations) {
			return usagef("invalid --iterations %d: must be %d to %d", n, meta.MinScramIterations, meta.MaxScramIterations)
		}
		for i, name := range change.mechanisms {
			change.mechanisms[i] = strings.ToUpper(name)
			if _, ok := authn.ScramMechanism(change.mechanisms[i]); !ok {
				return usagef("invalid --mechanism %q: use SCRAM-SHA-256 or SCRAM-SHA-512", name)
			}
		}
		password, err := e.newPassword(change.file)
		if err != nil {
			return err
		}
		if password == "" || len(password) > maxPasswordBytes || strings.Contains(password, "\n") {
			return usagef("the new password must be one line of 1 to %d bytes", maxPasswordBytes)
		}
		return e.admin(func(ctx context.Context, c *client) error { return e.setPassword(ctx, c, change, args[0], password) })
	}
	return cmd
}

func (e *env) newPassword(file string) (password string, err error) {
	if file != "" {
		return readSecret(file)
	}
	input, ok := e.stdin.(*os.File)
	if !ok || !term.IsTerminal(int(input.Fd())) {
		text, err := io.ReadAll(io.LimitReader(e.stdin, 2*maxPasswordBytes))
		return strings.TrimRight(string(text), "\r\n"), err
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

func (e *env) setPassword(ctx context.Context, c *client, change *passwordChange, name, password string) error {
	users, err := describeUsers(ctx, c, name)
	user, done := userRow{}, "created"
	switch {
	case err != nil:
		return err
	case change.create && len(users) > 0:
		return failf(exitConflict, "user %q already exists; change the password with \"sluice user password\"", name)
	case change.create:
		for _, mechanism := range []string{authn.ScramSHA256, authn.ScramSHA512} {
			if len(change.mechanisms) == 0 || slices.Contains(change.mechanisms, mechanism) {
				user.Credentials = append(user.Credentials, userCredential{mechanism, meta.MinScramIterations})
			}
		}
	case len(users) == 0:
		return failf(exitNotFound, "user %q does not exist", name)
	default:
		user, done = users[0], "changed the password of"
	}
	for _, credential := range user.Credentials {
		next := meta.ScramCredential{Iterations: cmp.Or(change.iterations, credential.Iterations), Salt: authn.NewSalt()}
		var known bool
		if next.Mechanism, known = authn.ScramMechanism(credential.Mechanism); !known {
			return fmt.Errorf("user %q has a credential of an unknown mechanism", name)
		}
		salted, err := authn.SaltPassword(next, password)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: name, Mechanism: int8(next.Mechanism), Iterations: next.Iterations, Salt: next.Salt, SaltedPassword: salted,
		}}
		if err := e.alterUser(c, req, fmt.Sprintf("store the %s credential of %q", credential.Mechanism, name)); err != nil {
			return err
		}
	}
	e.say("%s user %s (%s)", done, name, user.mechanisms())
	return nil
}
