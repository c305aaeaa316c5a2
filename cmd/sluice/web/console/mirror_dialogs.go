package console

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func mirrorURL(name string) string { return address("/mirrors/detail", "name", name) }

const (
	clearTextField = "clear_text"
	clearTextLabel = "Send the password without TLS"
)

// checkSourcePassword keeps the source's password off a network without TLS, unless the user has allowed that.
func checkSourcePassword(r *request, source *mirrors.Source) error {
	if source.SASL == nil || r.has(clearTextField) {
		return nil
	}

	remote := slices.ContainsFunc(source.Brokers, func(addr string) bool { return !config.Local(addr) })
	switch {
	case r.console.o.Host.ExposesSecrets(r.http):
		return invalid("this console or the brokers' connections to each other have no TLS, so the password was not passed on; "+
			"turn TLS on, or select %q", clearTextLabel)
	case remote && source.TLS == nil && source.SASL.Mechanism == "PLAIN":
		return invalid("PLAIN without TLS sends the password to the source in clear text; choose TLS, or select %q", clearTextLabel)
	}
	return nil
}

func createMirror(r *request) (*dialog, error) {
	d := &dialog{
		title: "Create mirror", back: to("Mirrors", "/mirrors"), submit: "Test and preview",
		about: "The brokers copy topics from another cluster and keep their offsets. For OAuth or a client certificate, use sluice mirror create.",
		fields: []field{
			{Name: "name", Label: "Name", Required: true},
			{Name: "from", Label: "Brokers of the source", Required: true, Example: "kafka-1:9092, kafka-2:9092"},
			{Name: "topics", Label: "Topics", Mono: true, Example: "All topics", Help: "A regular expression that matches whole names."},
			{Name: "throttle", Label: "Bytes per second and broker", Example: "Unlimited", Help: "Such as 50MB."},
			{Name: "no_groups", Label: "Do not copy groups", Type: checkbox},
			{Name: "acls", Label: "Copy ACLs", Type: checkbox},
			{Name: "security", Label: "Encryption", Choices: []choice{{"", "None"}, {"tls", "TLS"}}},
			{Name: "ca", Label: "CA certificates", Type: textarea, When: "security=tls", Help: "PEM. If empty, the brokers trust their system's CAs."},
			{Name: "mechanism", Label: "Login", Choices: append([]choice{{"", "None"}}, choices("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN")...)},
			{Name: "user", Label: "User"},
			{Name: "password", Label: "Password", Type: password},
			{Name: clearTextField, Label: clearTextLabel, Type: checkbox},
		},
	}
	d.plan = func() (*change, error) {
		req, err := mirrorRequest(r)
		if err != nil {
			return nil, err
		}
		if err := checkSourcePassword(r, req.Source); err != nil {
			return nil, err
		}
		c := &change{
			warning: "The brokers connect to the source and create its topics here. They are read-only until you promote the mirror.",
			done:    "Created mirror " + req.Name + ".", next: mirrorURL(req.Name),
			apply: func() error {
				_, err := r.mirror(*req)
				return err
			},
		}
		if req.Source.SASL != nil {
			c.secrets = []field{{
				Name: "password", Label: "Password of " + req.Source.SASL.User, Type: password, Required: true, Help: "Enter it again. No page carries it.",
			}}
		}
		if !r.confirmed() {
			c.details, err = mirrorPreview(r, *req)
		}
		return c, err
	}
	return d, nil
}

func mirrorRequest(r *request) (*mirrors.Request, error) {
	throttle, err := r.rate("throttle")
	if err != nil {
		return nil, err
	}

	source := &mirrors.Source{Brokers: strings.Fields(strings.ReplaceAll(r.get("from"), ",", " "))}
	req := &mirrors.Request{
		Action: mirrors.Create, Name: r.get("name"), Source: source, Throttle: &throttle, ACLs: new(r.has("acls")),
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
	return req, nil
}

func mirrorPreview(r *request, req mirrors.Request) ([]block, error) {
	req.Action = mirrors.Preview
	m, err := r.mirror(req)
	if err != nil {
		return nil, err
	}
	copied := map[bool]string{true: "are copied", false: "are not copied"}
	t := newTable("Topics to copy: "+count(len(m.Planned)), "Topic", "Partitions")
	t.Empty = empty{Title: "No topic can be copied now"}
	for _, name := range firstPage(t, slices.Sorted(maps.Keys(m.Planned))) {
		t.add(long(name), number(count(m.Planned[name])))
	}
	connected := notice{good, "Connected to " + wording.SomeOf(m.From) + map[bool]string{true: " with TLS.", false: " without TLS."}[req.Source.TLS != nil],
		"Groups " + copied[!m.NoGroups] + ", and ACLs " + copied[m.ACLs] + "."}
	return slices.Concat([]block{connected}, findings(&m, "Not copied", "Notes", false), []block{t}), nil
}

// findings lists every gap and note.
func findings(m *mirrors.Status, gaps, notes string, boxes bool) []block {
	return append(gapTable(newTable(gaps, "Gap", "Finding"), m.Gaps, boxes), noteTable(newTable(notes, "Note"), mirrorNotes(m))...)
}

func (r *request) mirrorLink() link { return to(r.get("name"), mirrorURL(r.get("name"))) }

func promoteMirror(r *request) (*dialog, error) {
	return &dialog{
		title: "Promote mirror", back: r.mirrorLink(), submit: "Preview",
		about: "Stop the producers and consumers of the source first. The mirror then copies a last time, and its topics become writable.",
		fields: []field{
			{Name: "mode", Label: "Source", Choices: []choice{{"", "Reachable: lose nothing"}, {"force", "Lost: promote what has been copied"}}},
			{Name: "commit", Label: "Open transactions to commit", Type: textarea, When: "mode=force", Help: "One transactional id per line."},
			{Name: "abort", Label: "Open transactions to abort", Type: textarea, When: "mode=force", Help: "Needed with two-phase commit; * for all others."},
		},
		plan: func() (*change, error) { return planPromotion(r) },
	}, nil
}

// planPromotion previews the request of the promotion with the action Check. The promotion repeats the checks itself.
func planPromotion(r *request) (*change, error) {
	req := mirrors.Request{Action: mirrors.Promote, Name: r.get("name"), Force: r.get("mode") == "force"}
	c := &change{warning: "The mirror stops copying permanently, and clients can write to its topics."}
	for _, escaped := range r.http.PostForm["accept"] {
		name, _ := url.QueryUnescape(escaped) // The broker rejects an empty name.
		req.Accept = append(req.Accept, name)
	}
	check, notes := req, "Notes"
	if check.Action = mirrors.Check; req.Force {
		req.Commit, req.Abort, notes = r.lines("commit"), r.lines("abort"), "Report if you promote now"
		c.warning, c.typed = c.warning+" Records that have not been copied are lost, and other open transactions are aborted.", req.Name
		if check.Commit, check.Abort = req.Commit, req.Abort; r.client.Groups().RequireLevel(r.ctx, feature.Level7, "") != nil {
			check.Action, notes = mirrors.Describe, "Notes"
		}
	}
	c.done = "Promoted mirror " + req.Name + ". Its topics are writable."
	c.apply = func() error {
		m, err := r.mirror(req)
		if m.State != mirrors.Promoted {
			if m.Name != "" {
				c.details = append([]block{mirrorStats(&m)}, findings(&m, "Gaps", notes, !req.Force)...)
			}
			return cmp.Or(promotionError(&m, err), ops.Errorf(ops.Conflict, "the mirror is not promoted yet; confirm again"))
		}
		kept, _ := r.mirror(mirrors.Request{Action: mirrors.Describe, Name: req.Name}) // After an error, this page shows the report.
		if len(mirrorNotes(&kept)) < len(mirrorNotes(&m))+len(m.Gaps) {
			c.done, c.result = c.done+" Save this page, because the cluster may not have stored the whole report.", findings(&m, "Gaps", "Report", false)
		}
		return nil
	}
	if r.confirmed() && r.get(typedField) == c.typed {
		return c, nil
	}
	m, err := r.mirror(check)
	if err != nil && (len(m.Gaps) == 0 || slices.ContainsFunc(m.Gaps, func(g mirrors.Gap) bool { return !g.Waiting && !g.Acceptable })) {
		c.obstacle = findings(&m, "Gaps", notes, false)
		return c, promotionError(&m, err)
	}
	if m.State == mirrors.Promoted {
		return nil, ops.Errorf(ops.Conflict, "mirror %s is already promoted; its topics are writable", m.Name)
	}
	if err != nil {
		c.details = []block{notice{Tone: warn, Text: "Correct each gap and preview again, or accept it."}}
	}
	c.details = slices.Concat(c.details, []block{mirrorStats(&m)}, findings(&m, "Gaps", notes, !req.Force))
	return c, nil
}

// promotionError replaces the broker's message, which explains one gap, if a table shows them all.
func promotionError(m *mirrors.Status, err error) error {
	if err != nil && len(m.Gaps) > 0 {
		return ops.Errorf(ops.Conflict, "the gaps below prevent the promotion")
	}
	return err
}

var mirrorWarnings = map[mirrors.Action]string{
	mirrors.Pause:  "The mirror stops copying, and its topics stay read-only. A partition stops if the source deletes records before they are copied.",
	mirrors.Resume: "The mirror continues to copy, and checks its stopped partitions again.",
	mirrors.Delete: "This deletes the mirror with its settings and the report of its promotion. No topic is deleted.",
}

// switchMirror serves the action that ends the route.
func switchMirror(r *request) (*dialog, error) {
	action := mirrors.Action(path.Base(r.http.Pattern))
	verb := strings.TrimSuffix(sentence(string(action)), ".")
	return &dialog{title: verb + " mirror", back: r.mirrorLink(), plan: func() (*change, error) {
		m, err := r.mirror(mirrors.Request{Action: mirrors.Describe, Name: r.get("name")})
		c := &change{warning: mirrorWarnings[action], details: []block{mirrorStats(&m)}, done: verb + "d mirror " + m.Name + ".", apply: func() error {
			_, err := r.mirror(mirrors.Request{Action: action, Name: m.Name})
			return err
		}}
		if action == mirrors.Delete {
			c.details, c.next = nil, "/mirrors"
		}
		return c, cmp.Or(err, ops.CheckMirror(&m, action))
	}}, nil
}
