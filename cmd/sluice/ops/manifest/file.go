package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Sections are the top-level keys of a file that Export writes.
var Sections = []string{"topics", "queues", "views", "acls", "quotas", "schemas", "limits"}

// File is a valid manifest.
type File struct {
	// Warnings name the parts that are not applied, and the names that are probably not meant literally.
	Warnings []error

	topics []topic
	queues []queue
	views  []view
	acls   []grant
	quotas []limit
	limits []prefixLimit
	users  []user
	// schemas are in the order of their registration.
	schemas []schema
	// authors is a section that accompanies topics, queues and views.
	authors []author
}

func (f *File) warnf(at place, format string, args ...any) {
	f.Warnings = append(f.Warnings, at.wrap(fmt.Errorf(format, args...)))
}

// doubt warns once of each setting without effect, and of each ACL or quota that probably applies to no client.
func (f *File) doubt() {
	seen := map[string]bool{"": true}
	doubt := func(at place, text string) {
		if !seen[text] {
			seen[text] = true
			f.warnf(at, "%s", text)
		}
	}
	ignored := func(at place, r settings.Resource, values map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			doubt(at, r.NoEffect(name, values[name]))
		}
	}
	for _, t := range f.topics {
		ignored(t.at, settings.Topic(t.Name), t.Config)
	}
	for _, q := range f.queues {
		t := q.Topic
		ignored(t.at, settings.Topic(t.Name), t.Config)
		ignored(t.at, settings.Topic(t.Name), q.DeadLetterConfig)
		ignored(t.at, settings.Group(t.Name), q.GroupConfig)
	}
	for _, g := range f.acls {
		doubt(g.at, access.DoubtACL(g.Binding))
	}
	for _, l := range f.quotas {
		doubt(l.at, access.DoubtQuota(l.Entity))
	}
}

// place is the origin of a declaration. A line of 0 is unknown.
type place struct {
	file string
	line int
}

// wrap prefixes an error with the place. It returns nil for nil.
func (p place) wrap(err error) error {
	switch {
	case err == nil:
		return nil
	case p.line == 0:
		return fmt.Errorf("%s: %w", p.file, err)
	}
	return fmt.Errorf("%s: line %d: %w", p.file, p.line, err)
}

// seenFrom names the place in an error about another one.
func (p place) seenFrom(other place) string {
	if p.file == other.file {
		return fmt.Sprint("line ", p.line)
	}
	return fmt.Sprintf("line %d of %s", p.line, p.file)
}

func (p place) invalid(format string, args ...any) error {
	return p.wrap(ops.Errorf(ops.Invalid, format, args...))
}

func (p place) conflict(format string, args ...any) error {
	return p.wrap(ops.Errorf(ops.Conflict, format, args...))
}

// topic has canonical settings. A count of 0 selects the broker's default, or keeps that of an existing topic.
type topic struct {
	Name       string            `yaml:"name"`
	Partitions int32             `yaml:"partitions,omitempty"`
	Replicas   int16             `yaml:"replicas,omitempty"`
	Config     map[string]string `yaml:"config,omitempty"`

	at           place
	keepExisting bool // an existing topic is not compared
}

type queue struct {
	Topic            topic             `yaml:",inline"`
	GroupConfig      map[string]string `yaml:"group_config,omitempty"`
	DeadLetterConfig map[string]string `yaml:"dead_letter_config,omitempty"`

	deadLetterTopic string // set only by Export
}

type view struct {
	Name   string `yaml:"name"`
	Source string `yaml:"source"`
	Filter string `yaml:"filter"`

	at place
}

type grant struct {
	acl.Binding
	at place
}

type limit struct {
	quota.Rule
	at place
}

// aclResources maps the keys of an ACL to resource types.
var aclResources = map[string]acl.ResourceType{
	"topic": acl.TypeTopic, "group": acl.TypeGroup, "cluster": acl.TypeCluster, "transactional_id": acl.TypeTransactionalID,
	"delegation_token": acl.TypeDelegationToken, "user": acl.TypeUser,
}

// defaultEntity selects the default quota of all users, client ids or addresses.
const defaultEntity = "<default>"

// reason returns the text of an error without the name of its Kafka error code.
func reason(err error) string { return *kafkaproto.Message(err) }

// checkNames rejects topics, queues and views that cannot exist together.
func (f *File) checkNames() error {
	var errs []error
	taken := make(map[string]topic)
	take := func(t topic) {
		key := strings.ReplaceAll(t.Name, ".", "_")
		switch other, ok := taken[key]; {
		case meta.CheckTopicName(t.Name) != nil:
			errs = append(errs, t.at.invalid("invalid name %.300q: %s", t.Name, reason(meta.CheckTopicName(t.Name))))
		case meta.IsInternal(t.Name) || t.Name == meta.ClusterMetadata || t.Name == meta.SchemasTopic:
			errs = append(errs, t.at.invalid("%s is an internal topic", t.Name))
		case ok && other.Name == t.Name:
			errs = append(errs, t.at.invalid("%s is also declared in %s", t.Name, other.at.seenFrom(t.at)))
		case ok:
			errs = append(errs, t.at.invalid("%s collides with %s, because '.' and '_' count as the same character", t.Name, other.Name))
		}
		taken[key] = t
	}
	for _, t := range f.topics {
		take(t)
	}
	for _, q := range f.queues {
		take(q.Topic)
	}
	for _, v := range f.views {
		take(topic{Name: v.Name, at: v.at})
	}
	return errors.Join(errs...)
}

var bothPolicies = regexp.MustCompile(`:(compact|delete), ?(compact|delete)($|[^\w.:-])`)

// addTopics adds a list in the format of KAFKA_CREATE_TOPICS: NAME[:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]], separated
// by white space or any of the separators. These topics are only created, never changed. The first declaration of a name applies.
func (f *File) addTopics(list, separators string) error {
	at := place{file: "KAFKA_CREATE_TOPICS"}
	list = bothPolicies.ReplaceAllString(list, ":$1\x00$2$3") // This comma separates no topics.
	for item := range strings.FieldsFuncSeq(list, func(r rune) bool { return strings.ContainsRune(separators+" \t\r\n\"'", r) }) {
		item = strings.ReplaceAll(item, "\x00", ",")
		fields := append(strings.SplitN(item, ":", 4), "", "", "")
		partitions, partitionsErr := count(fields[1], math.MaxInt32)
		replicas, replicasErr := count(fields[2], math.MaxInt16)
		t := topic{Name: fields[0], Partitions: int32(partitions), Replicas: int16(replicas), at: at, keepExisting: true}
		err := cmp.Or(partitionsErr, replicasErr)
		if err == nil && fields[3] != "" {
			t.Config = make(map[string]string)
			t.Config["cleanup.policy"], err = config.CanonicalTopic("cleanup.policy", fields[3])
		}
		if err != nil {
			return at.invalid("%.300q is not NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]: %s", item, reason(err))
		}
		if !f.declares(t.Name) {
			f.topics = append(f.topics, t)
		}
	}
	return f.checkNames()
}

func (f *File) declares(name string) bool {
	return slices.ContainsFunc(f.topics, func(t topic) bool { return t.Name == name }) ||
		slices.ContainsFunc(f.queues, func(q queue) bool { return q.Topic.Name == name }) ||
		slices.ContainsFunc(f.views, func(v view) bool { return v.Name == name })
}

// count parses a number of partitions or replicas. It returns 0 for the default, which is written as "" or -1.
func count(text string, most int) (int, error) {
	if text == "" || text == "-1" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, fmt.Errorf("%.40q is not a whole number from 1 to %d", text, most)
	}
	return n, nil
}

// lineAt returns the line of a byte offset.
func lineAt(data []byte, offset int) int {
	return 1 + bytes.Count(data[:min(max(offset, 0), len(data))], []byte("\n"))
}
