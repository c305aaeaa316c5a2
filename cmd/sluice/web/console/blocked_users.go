package console

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

var toBlockedUsers = to("Blocked users", "/security/blocked")

func blockedUserList(r *request) (*page, error) {
	if !r.console.o.ACLs {
		return securityPage(r).add(noAuthorizer), nil
	}
	p := securityPage(r, to("Block user", "/security/block").as(primary))
	all, err := access.Blocked(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	p.Toolbar = r.searchBox("Filter users")
	t := newTable("", "User", "")
	t.Empty = r.nothing("No blocked users", "A block ends all access of one name at once, whatever its kind of login.")
	for _, u := range paginate(r, t, slices.DeleteFunc(all, func(u access.BlockedUser) bool { return !r.matches(u.Name) })) {
		name := long(u.Name)
		if u.Mirror != "" {
			name = name.noting("Copied by mirror " + u.Mirror)
		}
		t.add(name, actionCell(r.changes(to("Unblock", address("/security/unblock", "user", "User:"+u.Name)))))
	}
	return p.add(t), nil
}

func blockUser(r *request) (*dialog, error) {
	fields := []field{{Name: "name", Label: "User name", Required: true, Help: "The exact name of any kind of login."}}
	return &dialog{title: "Block user", back: toBlockedUsers, submit: "Preview", fields: fields, plan: func() (*change, error) {
		user, err := access.PlanBlock(r.ctx, r.client, r.get("name"))
		if err != nil {
			return nil, err
		}
		effect := append(nameNotices(user), deniedClients(r, []acl.Binding{user.Binding()}, nil)...)
		return &change{
			warning: "User " + user.Name + " loses all access immediately, also on open connections and sessions.",
			// A user who keeps creating tokens must not be able to delay the block.
			details: append(effect, stopTable(user.Stops)...), done: "Blocked user " + user.Name + ".",
			apply: func() error { return access.Block(r.ctx, r.client, r.get("name")) },
		}, nil
	}}, nil
}

// nameNotices shows what the name of a user matches, and the warnings about it.
func nameNotices(user access.BlockedUser) (notices []block) {
	if len(user.Matches) > 0 {
		notices = append(notices, notice{Tone: info, Text: "The name matches " + strings.Join(user.Matches, ", ") + "."})
	}
	for _, warning := range user.Warnings {
		notices = append(notices, notice{Tone: warn, Text: sentence(warning)})
	}
	return notices
}

func unblockUser(r *request) (*dialog, error) {
	return &dialog{title: "Unblock user", back: toBlockedUsers, plan: func() (*change, error) {
		user, err := access.Unblock(r.ctx, r.client, r.get("user"), true)
		return &change{
			warning: "The ACLs, delegation tokens and work of user " + user.Name + " apply again.", done: "Unblocked user " + user.Name + ".",
			effect: nameNotices(user),
			apply: func() error {
				_, err := access.Unblock(r.ctx, r.client, r.get("user"), false)
				return err
			},
		}, err
	}}, nil
}
