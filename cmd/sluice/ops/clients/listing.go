package clients

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
)

// Listing is a History as the command line and the console show it.
type Listing struct {
	Coverage Coverage `json:"coverage"`
	Rows     []Line   `json:"rows"`
}

// Line is a uses.Row as text.
type Line struct {
	Principal    string   `json:"principal"`
	Groups       []string `json:"groups,omitempty"`
	ClientID     string   `json:"client_id"`
	Software     string   `json:"software,omitempty"`
	Version      string   `json:"version,omitempty"`
	Host         string   `json:"host"`
	Listener     string   `json:"listener"`
	Anonymous    bool     `json:"anonymous,omitempty"`
	Cleartext    bool     `json:"cleartext,omitempty"`
	Merged       bool     `json:"merged,omitempty"`
	Operation    string   `json:"operation,omitempty"`
	ResourceType string   `json:"resource_type,omitempty"`
	Resource     string   `json:"resource,omitempty"`
	Unnamed      bool     `json:"unnamed,omitempty"`
	Denied       bool     `json:"denied,omitempty"`
	Records      bool     `json:"records,omitempty"`
	// ConsumerGroups has the groups of a topic's reader. Programs with the same user, client id and host are one client.
	ConsumerGroups []string `json:"consumer_groups,omitempty"`
	FirstMs        int64    `json:"first_ms"`
	LastMs         int64    `json:"last_ms"`
	Bytes          int64    `json:"bytes"`
	BytesPerSec    int64    `json:"bytes_per_sec"`
}

// List is Read for display.
func List(ctx context.Context, c *ops.Client, q uses.Query) (Listing, error) {
	h, err := Read(ctx, c, q)
	if q.View == uses.ByClient {
		h.Rows = withConsoleDetails(h.Rows)
	}
	return h.listing(), err
}

// withConsoleDetails adds the requests that the console has sent for details and looks to the row of their browser.
func withConsoleDetails(rows []uses.Row) []uses.Row {
	for i := range rows {
		if rows[i].Listener == uses.HTTPListener && rows[i].OnlyLooks() {
			rows[i].ClientID = uses.HTTPClientID
		}
	}
	return uses.Sum(rows)
}

// OfTopic lists the clients of a topic and its views, with the groups of its readers.
func OfTopic(ctx context.Context, c *ops.Client, topic string) (Listing, error) {
	h, err := Read(ctx, c, uses.Query{Topic: topic, Groups: true})
	if ops.KindOf(err) == ops.Denied {
		return Listing{}, fmt.Errorf("%w, and so is Alter on the topic", err)
	}

	groups := make(map[uses.Client][]string)
	for _, row := range h.Rows {
		if row.JoinsGroup() {
			groups[row.Client] = append(groups[row.Client], lineOf(&row).name())
		}
	}
	h.Rows = slices.DeleteFunc(h.Rows, func(row uses.Row) bool { return row.JoinsGroup() })

	l := h.listing()
	for i, row := range h.Rows {
		if row.ReadsTopic() {
			l.Rows[i].ConsumerGroups = slices.Sorted(slices.Values(groups[row.Client]))
		}
	}
	return l, err
}

func (h History) listing() Listing {
	l := Listing{Coverage: h.Coverage, Rows: make([]Line, len(h.Rows))}
	for i := range h.Rows {
		l.Rows[i] = lineOf(&h.Rows[i])
	}
	return l
}

func lineOf(r *uses.Row) Line {
	l := Line{
		Principal: r.Principal.String(), Groups: r.Principal.Groups().Names(), ClientID: r.ClientID, Software: r.Software, Version: r.Version,
		Listener: r.Listener, Anonymous: r.Anonymous, Cleartext: r.Cleartext, Merged: r.Merged,
		Resource: r.Resource.Name, Unnamed: r.Unnamed, Denied: r.Denied, Records: r.Records(),
		FirstMs: r.FirstMs, LastMs: r.LastMs, Bytes: r.Bytes, BytesPerSec: r.BytesPerSec,
	}
	if r.Host.IsValid() {
		l.Host = r.Host.String()
	}
	if r.Operation != 0 {
		l.Operation = r.Operation.String()
		l.ResourceType = r.Resource.Type.String()
	}
	return l
}

// several stands for a text, or its end, that the memory limit has cost.
const several = "(several)"

// User is the principal.
func (l Line) User() string { return cmp.Or(l.Principal, several) }

// Client is the client id.
func (l Line) Client() string {
	if l.Merged {
		return l.ClientID + several
	}
	return l.ClientID
}

// Library is the software with its version.
func (l Line) Library() string { return strings.TrimSpace(l.Software + " " + l.Version) }

// Open says what the client's connection lacks, or is empty.
func (l Line) Open() string { return Lacks(l.Anonymous, l.Cleartext) }

// Lacks says what a connection or a listener lacks, or is empty.
func Lacks(login, tls bool) string {
	switch {
	case login && tls:
		return "no login, no TLS"
	case login:
		return "no login"
	case tls:
		return "no TLS"
	}
	return ""
}

// Action is the operation, and whether it was denied.
func (l Line) Action() string {
	if l.Denied {
		return l.Operation + " (denied)"
	}
	return l.Operation
}

// Target is the resource with its type.
func (l Line) Target() string { return l.ResourceType + ":" + l.name() }

func (l Line) name() string {
	if l.Unnamed {
		return l.Resource + several
	}
	return l.Resource
}

// Group names some of the ConsumerGroups.
func (l Line) Group() string { return wording.SomeOf(l.ConsumerGroups) }

// Texts returns what a search looks at.
func (l Line) Texts() []string {
	return []string{l.Principal, l.ClientID, l.Library(), l.Host, l.Listener, l.Open(), l.Action(), l.Target(), l.Group()}
}

// Summary names the most recent clients of some topics in one sentence, or is empty. The rows must be of uses.ByRecords.
func (l Listing) Summary(topics ...string) string {
	const most = 5
	rows := slices.DeleteFunc(slices.Clone(l.Rows), func(row Line) bool { return !slices.Contains(topics, row.Resource) })
	slices.SortStableFunc(rows, func(a, b Line) int { return cmp.Compare(b.LastMs, a.LastMs) })

	var names []string
	seen, now := make(map[[3]string]bool), l.Coverage.SinceMs+l.Coverage.WatchedMs
	for _, row := range rows {
		key := [3]string{row.Principal, row.ClientID, row.Operation}
		if seen[key] {
			continue
		}
		seen[key] = true

		verb := "read"
		if row.Operation == acl.Write.String() {
			verb = "wrote"
		}
		if len(names) < most {
			names = append(names, fmt.Sprintf("%s (%s) %s %s ago", row.User(), strings.TrimSpace(row.Client()+" "+row.Host), verb, Age(now-row.LastMs)))
		}
	}
	if len(seen) > most {
		names = append(names, fmt.Sprintf("and %d more", len(seen)-most))
	}
	return strings.Join(names, ", ")
}
