package console

import (
	"cmp"
	"math"
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/topics"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func mirrorURL(name string) string { return address("/mirrors/detail", "name", name) }

func createMirror(r *request) (*dialog, error) {
	d := &dialog{
		title: "Create mirror", back: to("Mirrors", "/mirrors"), submit: "Preview",
		about: "The brokers copy topics from another cluster and keep their offsets. For OAuth or a client certificate, use sluice mirror create.",
		fields: []field{
			{Name: "name", Label: "Name", Required: true},
			{Name: "from", Label: "Brokers of the source", Required: true, Example: "kafka-1:9092, kafka-2:9092"},
			{Name: "topics", Label: "Topics", Mono: true, Example: "All topics", Help: "A regular expression that matches whole names."},
			{Name: "throttle", Label: "Bytes per second and broker", Type: numeric, Example: "Unlimited"},
			{Name: "no_groups", Label: "Do not copy groups", Type: checkbox},
			{Name: "acls", Label: "Copy ACLs", Type: checkbox},
			{Name: "security", Label: "Encryption", Choices: []choice{{"", "None"}, {"tls", "TLS"}}},
			{Name: "ca", Label: "CA certificates", Type: textarea, When: "security=tls", Help: "PEM. If empty, the brokers trust their system's CAs."},
			{Name: "mechanism", Label: "Login", Choices: append([]choice{{"", "None"}}, choices("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN")...)},
			{Name: "user", Label: "User", Help: "You enter the password after the preview."},
		},
	}
	d.plan = func() (*change, error) {
		req, err := mirrorRequest(r)
		if err != nil {
			return nil, err
		}
		effect, err := mirrorPreview(r, req)
		c := &change{
			warning: "The brokers connect to the source and create its topics here. They are read-only until you promote the mirror.",
			effect:  effect, done: "Created mirror " + req.Name + ".", next: mirrorURL(req.Name),
			apply: func() error {
				_, err := mirrors.Do(r.ctx, r.client, req)
				return err
			},
		}
		if req.Source.SASL != nil {
			c.secrets = []field{{Name: "password", Label: "Password of " + req.Source.SASL.User, Type: password, Required: true}}
		}
		return c, err
	}
	return d, nil
}

func mirrorRequest(r *request) (*mirrors.Request, error) {
	throttle, err := r.integer("throttle", 0, 0, math.MaxInt64)
	source := &mirrors.Source{Brokers: strings.Fields(strings.ReplaceAll(r.get("from"), ",", " "))}
	req := &mirrors.Request{
		Action: mirrors.Create, Name: strings.TrimSpace(r.get("name")), Source: source, Throttle: &throttle, ACLs: new(r.has("acls")),
	}
	if r.has("topics") {
		req.Topics = new(r.get("topics"))
	}
	if r.has("no_groups") {
		req.Groups = new(false)
	}
	if r.has("security") {
		source.TLS = &mirrors.TLS{CA: r.multiline("ca")}
	}
	if r.has("mechanism") {
		source.SASL = &mirrors.SASL{Mechanism: r.get("mechanism"), User: r.get("user"), Password: r.http.PostForm.Get("password")}
	}
	switch {
	case req.Name == "" || len(source.Brokers) == 0:
		return nil, invalid("a mirror needs a name and the brokers of its source")
	case r.has("mechanism") != r.has("user"):
		return nil, invalid("a login needs both a mechanism and a user")
	}
	return req, err
}

func mirrorPreview(r *request, req *mirrors.Request) ([]block, error) {
	pattern := cmp.Or(r.get("topics"), ".*")
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, invalid("topics: %v", err)
	}
	whole, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return nil, invalid("topics: %v", err)
	}
	t := newTable("", "Source", "Topics", "Groups", "ACLs", "Connection")
	copied := map[bool]cell{true: text("copied"), false: text("not copied")}
	t.add(long(wording.SomeOf(req.Source.Brokers)), code(pattern), copied[req.Groups == nil], copied[*req.ACLs],
		text(map[bool]string{true: "TLS", false: "plaintext"}[req.Source.TLS != nil]).noting(r.get("mechanism")))
	local, err := topics.List(r.ctx, r.client, false)
	var taken []string
	for _, topic := range local {
		if whole.MatchString(topic.Name) {
			taken = append(taken, topic.Name)
		}
	}
	if len(taken) == 0 {
		return []block{t}, err
	}
	return []block{t, notice{warn, "Local topics match.", "The mirror does not copy a topic whose name is taken here: " + wording.SomeOf(taken) + "."}}, err
}

func promoteMirror(r *request) (*dialog, error) {
	name := r.get("name")
	d := &dialog{
		title: "Promote mirror", back: to(name, mirrorURL(name)), submit: "Preview",
		about: "Stop the producers and consumers of the source first. The mirror then copies a last time, and its topics become writable.",
		fields: []field{
			{Name: "mode", Label: "Source", Choices: []choice{{"", "Reachable: lose nothing"}, {"force", "Lost: promote what has been copied"}}},
			{Name: "accept", Label: "Gaps to accept", Type: textarea, When: "mode=", Example: "positions:reports", Help: "One name per line."},
			{Name: "commit", Label: "Open transactions to commit", Type: textarea, When: "mode=force", Help: "One transactional id per line."},
			{Name: "abort", Label: "Open transactions to abort", Type: textarea, When: "mode=force", Help: "Needed with two-phase commit; * for all others."},
		},
	}
	d.plan = func() (*change, error) {
		req := mirrors.Request{Action: mirrors.Check, Name: name, Accept: r.lines("accept")}
		c := &change{warning: "The mirror stops copying permanently, and clients can write to its topics."}
		if r.get("mode") == "force" {
			req = mirrors.Request{Action: mirrors.Describe, Name: name, Force: true, Commit: r.lines("commit"), Abort: r.lines("abort")}
			c.warning, c.typed = c.warning+" Records that have not been copied are lost, and other open transactions are aborted.", name
		}
		m, err := mirrors.Do(r.ctx, r.client, &req)
		if err != nil {
			return nil, err
		}
		c.effect = []block{mirrorStats(&m)}
		if notes := mirrorNoteTable(r, &m); notes != nil {
			c.effect = append(c.effect, notes)
		}
		c.apply = func() error {
			req.Action = mirrors.Promote
			m, err := mirrors.Do(r.ctx, r.client, &req)
			if err == nil && m.State != mirrors.Promoted {
				return service.Errorf(service.Conflict, "the mirror is not promoted yet: its lag is %s; confirm again", mirrorLag(m.Lag))
			}
			c.done = "Promoted mirror " + name + ". Its topics are writable."
			for _, n := range m.Notes {
				c.done += " " + sentence(n.String())
			}
			return err
		}
		return c, nil
	}
	return d, nil
}
