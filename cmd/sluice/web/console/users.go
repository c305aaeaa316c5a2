package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
)

func securityPage(r *request, actions ...link) *page {
	return &page{Title: "Security", Actions: r.changes(actions...), Tabs: r.tabs(
		to("Users", "/security"), toBlockedUsers, to("ACLs", "/security/acls"), to("Check access", "/security/explain"),
		to("Authors", "/security/authors"), to("Quotas", "/security/quotas"), to("Limits", "/security/limits"),
	)}
}

func userList(r *request) (*page, error) {
	p := securityPage(r, to("Create user", "/security/password").as(primary))
	all, err := access.Users(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	p.Toolbar = r.searchBox("Filter users")
	if !r.console.o.Login {
		p.add(notice{info, "No listener uses SASL.", "Users take effect when a listener is SASL_SSL or SASL_PLAINTEXT."})
	}
	t := newTable("", "User", "Mechanisms", "")
	t.Empty = r.nothing("No SCRAM users", "Users from JAAS files, certificates and OAuth are not stored in the cluster.")
	for _, u := range paginate(r, t, slices.DeleteFunc(all, func(u access.User) bool { return !r.matches(u.Name) })) {
		t.add(linked(u.Name, address("/security/acls", "q", "User:"+u.Name)), text(u.Mechanisms()), actionCell(r.changes(
			to("Change password", address("/security/password", "user", u.Name)),
			to("Delete", address("/security/delete-user", "user", u.Name)).as(danger),
		)))
	}
	return p.add(t), nil
}

func setPassword(r *request) (*dialog, error) {
	name, create := cmp.Or(r.get("user"), r.get("name")), !r.has("user")
	d := &dialog{title: "Create user", back: to("Security", "/security"), fields: []field{
		{Name: "name", Label: "User name", Required: true},
		{Name: "password", Label: "Password", Type: password, Required: true, Autocomplete: "new-password"},
		{Name: "repeated", Label: "Repeat the password", Type: password, Required: true, Autocomplete: "new-password"},
	}}
	done := "Created user " + name + "."
	if !create {
		d.title, d.about, d.fields = "Change password", "The old password of "+name+" stops working immediately.", d.fields[1:]
		done = "Changed the password of " + name + "."
	}
	d.plan = func() (*change, error) {
		if r.get("password") != r.get("repeated") {
			return nil, invalid("the passwords differ")
		}
		next := access.PasswordChange{Name: name, Password: r.get("password"), Create: create}
		return &change{done: done, apply: func() error {
			_, err := access.SetPassword(r.ctx, r.client, next)
			return err
		}}, next.Validate()
	}
	return d, nil
}

func deleteUser(r *request) (*dialog, error) {
	return &dialog{title: "Delete user", back: to("Security", "/security"), plan: func() (*change, error) {
		name := r.get("user")
		found, err := access.FindUsers(r.ctx, r.client, name)
		if err != nil {
			return nil, err
		}
		c := &change{
			warning: "User " + name + " will be disconnected, and unable to log in. The user's ACLs remain.", done: "Deleted user " + name + ".",
			effect: stoppedWork(r, nil, name),
			apply:  func() error { return access.DeleteUser(r.ctx, r.client, found[0]) },
		}
		if r.user.Principal.String() == "User:"+name {
			c.warning += " You are logged in as this user."
		}
		return c, nil
	}}, nil
}
