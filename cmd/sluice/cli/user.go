package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type userRow struct {
	Name        string           `json:"name"`
	Credentials []userCredential `json:"credentials"`
}

type userCredential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func (e *env) userCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Manage SCRAM users",
		Example: `  sluice user create alice
  sluice user list
  sluice user delete alice`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.userCreateCommand(), e.userPasswordCommand(), e.userListCommand(), e.userDeleteCommand())
	return cmd
}

func (e *env) userListCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List SCRAM users and their mechanisms",
		Example: `  sluice user list
  sluice user list -o name
  sluice user list -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				users, err := describeUsers(ctx, c)
				if err != nil {
					return err
				}
				name := func(u userRow) string { return u.Name }
				return show(e, form, listing[userRow]{name: name, columns: []column[userRow]{
					{head: "USER", cell: name}, {head: "MECHANISMS", cell: userRow.mechanisms},
				}}, users)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (u userRow) mechanisms() string {
	var names []string
	for _, c := range u.Credentials {
		names = append(names, c.Mechanism)
	}
	return strings.Join(names, ",")
}

// describeUsers returns those of the named users that exist, or all users. It asks the broker that alterUser uses,
// so that a command sees the changes of the previous one.
func describeUsers(ctx context.Context, c *client, names ...string) ([]userRow, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
	}
	cluster, err := c.adm.BrokerMetadata(ctx)
	if err != nil {
		return nil, kafkaf("list the brokers", err, "")
	}
	resp, err := req.RequestWith(ctx, c.Broker(int(cluster.Controller)))
	if err != nil { // the controller is down; any broker can respond
		resp, err = req.RequestWith(ctx, c)
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, kafkaf("describe users", err, "")
	}
	var users []userRow
	for _, result := range resp.Results {
		if result.ErrorCode == kerr.ResourceNotFound.Code {
			continue
		}
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return nil, kafkaf("describe user "+quoteText(result.User), err, "")
		}
		user := userRow{Name: result.User}
		for _, info := range result.CredentialInfos {
			user.Credentials = append(user.Credentials, userCredential{kadm.ScramMechanism(info.Mechanism).String(), info.Iterations})
		}
		users = append(users, user)
	}
	slices.SortFunc(users, func(a, b userRow) int { return strings.Compare(a.Name, b.Name) })
	return users, nil
}

// alterUser changes one credential. The protocol allows one per user and request.
func (e *env) alterUser(c *client, req *kmsg.AlterUserSCRAMCredentialsRequest, action string) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return kafkaf(action, err, "")
	}
	if len(resp.Results) != 1 {
		return fmt.Errorf("%s: the broker returned %d results", action, len(resp.Results))
	}
	return kafkaf(action, kerr.ErrorForCode(resp.Results[0].ErrorCode), *cmp.Or(resp.Results[0].ErrorMessage, new(string)))
}
