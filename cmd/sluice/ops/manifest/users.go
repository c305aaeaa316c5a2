package manifest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// user is an entry of the section users. Its password is read only when it is needed, because a broker that restarts needs none.
type user struct {
	name                      string
	passwordFile, passwordVar string
	at                        place
}

func (r *reader) addUser(f *File, n *yaml.Node) {
	before := len(r.errs)
	fields := r.mapping(n, "a user")
	if fields["password"].value != nil {
		r.failf(fields["password"].key, "a password does not belong in this file; give password_file or password_env")
		return
	}
	r.checkKeys(fields, "a user", "name", "password_file", "password_env")

	u := user{name: r.required(n, fields, "name"), at: r.at(n)}
	u.passwordFile, u.passwordVar = r.text(fields["password_file"]), r.text(fields["password_env"])
	if u.passwordFile != "" && !filepath.IsAbs(u.passwordFile) {
		u.passwordFile = filepath.Join(filepath.Dir(r.file), u.passwordFile)
	}

	other := slices.IndexFunc(f.users, func(other user) bool { return other.name == u.name })
	switch {
	case len(r.errs) > before:
	case (u.passwordFile == "") == (u.passwordVar == ""):
		r.failf(n, "give either password_file or password_env")
	case other >= 0:
		r.failf(n, "user %.300q is also declared in %s", u.name, f.users[other].at.seenFrom(u.at))
	default:
		f.users = append(f.users, u)
	}
}

// password quotes no name of a variable, because a mistaken file may have the password there.
func (u user) password(environ []string) (change access.PasswordChange, err error) {
	change.Name = u.name
	if u.passwordFile != "" {
		change.Password, err = textfile.ReadFile(u.passwordFile)
	}
	for _, entry := range environ {
		if value, found := strings.CutPrefix(entry, u.passwordVar+"="); found && u.passwordVar != "" {
			change.Password = value
		}
	}

	change.Password = strings.TrimRight(change.Password, "\r\n")
	switch {
	case err != nil:
	case change.Password == "" && u.passwordVar != "":
		err = errors.New("the variable of password_env is unset or empty")
	default:
		err = change.Validate()
	}
	if err != nil {
		return access.PasswordChange{}, u.at.invalid("user %.300q: %v", u.name, err)
	}
	return change, nil
}

// Passwords returns the passwords of the declared users, by name. The environment has entries of the form NAME=VALUE.
func (f *File) Passwords(environ []string) (map[string]string, error) {
	all := make(map[string]string)
	var errs []error
	for _, u := range f.users {
		change, err := u.password(environ)
		if err != nil && len(errs) < maxErrors {
			errs = append(errs, err)
		}
		all[u.name] = change.Password
	}
	return all, errors.Join(errs...)
}

func (p *planner) users(ctx context.Context, c *ops.Client) error {
	if p.cluster.Unattended {
		p.noteMissingUsers(ctx, c)
		return nil
	}

	passwords, err := p.file.Passwords(p.cluster.Environ)
	if err != nil {
		return err
	}
	same, err := access.ComparePasswords(ctx, c, passwords)
	if err != nil {
		return p.file.users[0].at.wrap(err)
	}

	for _, u := range p.file.users {
		matches, exists := same[u.name]
		if matches {
			continue
		}

		change := access.PasswordChange{Name: u.name, Password: passwords[u.name], Create: !exists}
		if err := change.Validate(); err != nil {
			return u.at.wrap(err)
		}
		line := Change{Action: create, Kind: "user", Name: u.name}.to("password", "(hidden)")
		if exists {
			line.Action = update
			line.From = new(line.To)
		}
		p.add(u.at, []Change{line}, func(ctx context.Context, c *ops.Client) error {
			_, err := access.SetPassword(ctx, c, change)
			return err
		})
	}
	return nil
}

// noteMissingUsers is all that a broker's start does with users, so that it undoes no revocation.
func (p *planner) noteMissingUsers(ctx context.Context, c *ops.Client) {
	existing, err := access.Users(ctx, c)
	for _, u := range p.file.users {
		if err == nil && !slices.ContainsFunc(existing, func(e access.User) bool { return e.Name == u.name }) {
			p.Skipped = append(p.Skipped, u.at.wrap(fmt.Errorf("user %.300q does not exist; a start creates users only in a new cluster, so run sluice apply", u.name)))
		}
	}
}
