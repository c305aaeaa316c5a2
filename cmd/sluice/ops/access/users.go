package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// User is a SCRAM user.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials"`
}

// Credential describes a stored password hash.
type Credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// Mechanisms lists the user's mechanisms.
func (u User) Mechanisms() string {
	var names []string
	for _, c := range u.Credentials {
		names = append(names, c.Mechanism)
	}
	return strings.Join(names, ",")
}

// Users returns those of the named users that exist, or all users, sorted by name.
func Users(ctx context.Context, c *ops.Client, names ...string) ([]User, error) {
	return ops.Get(ctx, c, func(c *ops.Client) ([]User, error) { return describeUsers(ctx, c, names...) })
}

// describeUsers prefers the broker that alterUser uses, so that it sees earlier changes.
func describeUsers(ctx context.Context, c *ops.Client, names ...string) ([]User, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	cluster, err := c.Admin.BrokerMetadata(ctx)
	if err != nil {
		return nil, ops.Explain("list the brokers", err, "")
	}
	resp, err := req.RequestWith(ctx, c.Broker(int(cluster.Controller)))
	if err != nil { // the controller is down; any broker can respond
		resp, err = req.RequestWith(ctx, c)
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, ops.Explain("describe users", err, ops.Missing(err, "Describe", "cluster"))
	}
	var users []User
	for _, result := range resp.Results {
		if result.ErrorCode == kerr.ResourceNotFound.Code {
			continue
		}
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return nil, ops.Explain("describe user "+c.Style.Name(result.User), err, "")
		}
		user := User{Name: result.User}
		for _, info := range result.CredentialInfos {
			user.Credentials = append(user.Credentials, Credential{kadm.ScramMechanism(info.Mechanism).String(), info.Iterations})
		}
		users = append(users, user)
	}
	slices.SortFunc(users, func(a, b User) int { return strings.Compare(a.Name, b.Name) })
	return users, nil
}

// alterUser sends a request for one user.
func alterUser(ctx context.Context, c *ops.Client, req kmsg.AlterUserSCRAMCredentialsRequest, action string) error {
	attempts := 0
	return c.Do(ctx, func(c *ops.Client) error {
		attempts++
		resp, err := req.RequestWith(ctx, c)
		switch {
		case err != nil:
			return ops.Explain(action, err, "")
		case len(resp.Results) != 1:
			return fmt.Errorf("%s: the broker returned %d results", action, len(resp.Results))
		case attempts > 1 && resp.Results[0].ErrorCode == kerr.ResourceNotFound.Code:
			return nil // An attempt whose response was lost has deleted it.
		}
		return responseError(action, resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage)
	})
}

// DeleteUser deletes the credentials that Users returned.
func DeleteUser(ctx context.Context, c *ops.Client, user User) error {
	return alterAll(ctx, c, user, "delete", func(req *kmsg.AlterUserSCRAMCredentialsRequest, credential Credential) error {
		mechanism, _ := scramkey.Mechanism(credential.Mechanism)
		req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user.Name, Mechanism: int8(mechanism)})
		return nil
	})
}

// alterAll changes all credentials of a user. From feature level 14 that is one step, which ends no session of a user
// that remains. Otherwise a request may name a user only once.
func alterAll(ctx context.Context, c *ops.Client, user User, verb string, add func(*kmsg.AlterUserSCRAMCredentialsRequest, Credential) error) error {
	together, err := c.Groups().HasLevel(ctx, feature.Level14)
	if err != nil {
		return err
	}
	perRequest := 1
	if together {
		perRequest = len(scramkey.Variants)
	}

	for some := range slices.Chunk(user.Credentials, perRequest) {
		req := kmsg.NewAlterUserSCRAMCredentialsRequest()
		calls.AllCredentials.Ask(&req.UnknownTags)
		for _, credential := range some {
			if err := add(&req, credential); err != nil {
				return err
			}
		}

		action := fmt.Sprintf("%s the %s credential of %q", verb, User{Credentials: some}.Mechanisms(), user.Name)
		if err := alterUser(ctx, c, req, action); err != nil {
			return err
		}
	}
	return nil
}

// MaxPasswordBytes bounds a password.
const MaxPasswordBytes = 4096

// PasswordChange creates a user, or replaces all credentials of an existing one.
type PasswordChange struct {
	Name, Password string
	Create         bool
	Mechanisms     []string // of a new user; empty means all
	Iterations     int32    // 0 means the minimum, or unchanged
}

// CheckPassword rejects a password that no login could send.
func CheckPassword(password string) error {
	if password == "" || len(password) > MaxPasswordBytes || strings.Contains(password, "\n") {
		return ops.Errorf(ops.Invalid, "the new password must be one line of 1 to %d bytes", MaxPasswordBytes)
	}
	return nil
}

// CheckNewUser rejects the name of a new user or of its quota if no login is likely to have it.
func CheckNewUser(name string) error {
	if strings.HasPrefix(name, "User:") {
		return ops.Errorf(ops.Invalid, "give the user name without the prefix \"User:\"")
	}
	return input.NewName("user", name)
}

// Validate checks the password, and the name of a new user.
func (p PasswordChange) Validate() error {
	if strings.TrimSpace(p.Password) != p.Password {
		return ops.Errorf(ops.Invalid, "the new password starts or ends with white space; remove it")
	}
	if err := CheckPassword(p.Password); err != nil || !p.Create {
		return err
	}
	return CheckNewUser(p.Name)
}

// FindUsers returns the named users that exist, and an error for those that do not.
func FindUsers(ctx context.Context, c *ops.Client, names ...string) ([]User, error) {
	users, err := Users(ctx, c, names...)
	if err != nil {
		return nil, err
	}

	var missing []error
	for _, name := range names {
		if !slices.ContainsFunc(users, func(u User) bool { return u.Name == name }) {
			missing = append(missing, ops.Errorf(ops.NotFound, "user %q does not exist", name))
		}
	}
	return users, errors.Join(missing...)
}

// SetPassword stores salted hashes of a password.
func SetPassword(ctx context.Context, c *ops.Client, change PasswordChange) (user User, err error) {
	if err := change.Validate(); err != nil {
		return user, err
	}
	name := change.Name
	switch users, err := Users(ctx, c, name); {
	case err != nil:
		return user, err
	case change.Create && len(users) > 0:
		return user, ops.Errorf(ops.Conflict, "user %q already exists%s", name, c.Style.Advice(ops.UserExists, name))
	case change.Create:
		user.Name = name
		for _, mechanism := range []string{scramkey.SHA256, scramkey.SHA512} {
			if !excludes(change.Mechanisms, mechanism) {
				user.Credentials = append(user.Credentials, Credential{mechanism, meta.MinScramIterations})
			}
		}
	case len(users) == 0:
		return user, ops.Errorf(ops.NotFound, "user %q does not exist", name)
	default:
		user = users[0]
	}
	return user, alterAll(ctx, c, user, "store", func(req *kmsg.AlterUserSCRAMCredentialsRequest, credential Credential) error {
		credential.Iterations = cmp.Or(change.Iterations, credential.Iterations)
		return addUpsertion(req, name, credential, change.Password)
	})
}

// SetCredential stores a salted hash of a password for one mechanism, as a Kafka client does.
func SetCredential(ctx context.Context, c *ops.Client, name string, credential Credential, password string) error {
	req := kmsg.NewAlterUserSCRAMCredentialsRequest()
	if err := addUpsertion(&req, name, credential, password); err != nil {
		return err
	}
	return alterUser(ctx, c, req, fmt.Sprintf("store the %s credential of %q", credential.Mechanism, name))
}

func addUpsertion(req *kmsg.AlterUserSCRAMCredentialsRequest, name string, credential Credential, password string) error {
	next := meta.ScramCredential{Iterations: credential.Iterations, Salt: scramkey.NewSalt()}
	var known bool
	if next.Mechanism, known = scramkey.Mechanism(credential.Mechanism); !known {
		return fmt.Errorf("user %q has a credential of an unknown mechanism", name)
	}
	salted, err := scramkey.SaltPassword(next, password)
	if err != nil {
		return err
	}

	req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: name, Mechanism: int8(next.Mechanism), Iterations: next.Iterations, Salt: next.Salt, SaltedPassword: salted,
	})
	return nil
}
