package kraft

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
)

// translation turns Kafka's metadata into controller commands, so that it passes the same checks as client requests.
type translation struct {
	*Report
	kafka  *metadata
	before *meta.Image // empty, unless a broker has used the directory
	draft  *quorum.Draft
	node   string
	layers *config.Layers // Kafka's dynamic broker settings
}

func (p *Plan) translate(img *meta.Image, report *Report) (*quorum.Draft, error) {
	static, _, err := config.NewStatic()
	if err != nil {
		return nil, err
	}
	t := &translation{Report: report, kafka: p.kafka, before: img, node: strconv.Itoa(int(p.Identity.NodeID))}
	t.layers = config.NewLayers(static, p.kafka.configs[resource{meta.ResourceBroker, ""}], p.kafka.configs[resource{meta.ResourceBroker, t.node}])
	if t.draft, err = quorum.NewDraft(img, p.Identity, static, p.clock.Now().UnixMilli()); err != nil {
		return nil, err
	}
	t.addSettings()
	for _, topic := range p.kafka.sortedTopics() {
		if err := t.addTopic(topic); err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic.name, err)
		}
		if !meta.IsInternal(topic.name) {
			t.Topics++
		}
	}
	t.addQuotas()
	if err := cmp.Or(t.addACLs(), t.addCredentials()); err != nil {
		return nil, err
	}
	if img.Version() == 0 { // Kafka's defaults for retention are in a file that the import cannot see
		if err := t.draft.Add(t.draft.Image.UnconfirmedRecords()...); err != nil {
			return nil, err
		}
	}
	t.addAdvice()
	return t.draft, t.execute(meta.AllocateProducerIDs{Node: p.Identity.NodeID}, meta.Env{MinProducerID: p.kafka.nextProducer})
}

// execute runs a command for one item and returns the error of the command or the item.
func (t *translation) execute(cmd meta.Command, env meta.Env) error {
	result, err := t.draft.Execute(cmd, env)
	switch r := result.(type) {
	case meta.CreateTopicsResult:
		return r.Topics[0].Err
	case meta.DeleteTopicsResult:
		return r.Topics[0].Err
	case meta.AlterConfigsResult:
		return r.Resources[0].Err
	case meta.CreateACLsResult:
		return errors.Join(r.Errs...)
	case meta.ScramCredentialsAltered:
		return r.Users[0].Err
	case meta.QuotasAltered:
		return r.Changes[0].Err
	}
	return err
}

func (t *translation) addTopic(in *topic) error {
	if existing := t.before.Topic(in.name); existing != nil {
		if existing.ID == in.id {
			return nil // an interrupted repair registered it
		}
		if existing.IsView() || len(t.before.Views(existing.ID)) > 0 || t.before.Mirrored(in.name) != nil {
			return fmt.Errorf("%w: a view or mirror that was created after the first import uses the name; delete it first", ErrConflict)
		}
		// Kafka's directories kept its partitions from opening, and matchLogs found any others empty.
		if err := t.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{ID: existing.ID}}}, meta.Env{}); err != nil {
			return err
		}
		t.warnf("topic %s was created again after the first import and has no records; Kafka's topic and settings replace it", in.name)
	}
	overrides := t.kafka.configs[resource{meta.ResourceTopic, in.name}]
	if strings.EqualFold(strings.TrimSpace(overrides["remote.storage.enable"]), "true") {
		return errors.New("some of its records may be in tiered storage; " + useMirror)
	}
	create := meta.NewTopic{Name: in.name, Partitions: int32(len(in.partitions)), Replication: 1}
	inForce := config.NewLayers(&config.Static{}, t.draft.Image.BrokerConfig(""), t.draft.Image.BrokerConfig(t.node))
	for _, e := range t.layers.DescribeTopic(overrides) {
		if _, known := config.TopicKey(e.Name); !known {
			t.warnf("topic %s: the unknown setting %q is not imported", in.name, e.Name)
			continue
		}
		switch here, _ := inForce.TopicText(e.Name, nil); {
		case e.Source == config.SourceTopic:
			create.Config = append(create.Config, meta.ConfigValue{Name: e.Name, Value: new(overrides[e.Name])})
		case e.Source != config.SourceDefault && e.Value != nil && *e.Value != here: // a broker default that was not imported
			create.Config = append(create.Config, meta.ConfigValue{Name: e.Name, Value: e.Value})
		}
	}
	return t.execute(meta.CreateTopics{Topics: []meta.NewTopic{create}}, meta.Env{ImportedTopicID: in.id})
}

// addSettings imports the settings of brokers, groups and client metrics subscriptions. Warnings omit the values, which
// can be secrets.
func (t *translation) addSettings() {
	byName := func(a, b resource) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) }
	for _, r := range slices.SortedFunc(maps.Keys(t.kafka.configs), byName) {
		if r.kind == meta.ResourceTopic || r.kind == meta.ResourceBroker && r.name != "" && r.name != t.node {
			continue
		}
		left := slices.Sorted(maps.Keys(t.kafka.configs[r]))
		for range 2 { // a value may be valid only after another one is set
			left = slices.DeleteFunc(left, func(name string) bool {
				change := meta.AlterResource{Type: r.kind, Name: r.name, Ops: []meta.AlterOp{{Name: name, Value: new(t.kafka.configs[r][name])}}}
				return t.portable(r, name) && t.execute(meta.AlterConfigs{Resources: []meta.AlterResource{change}}, meta.Env{}) == nil
			})
		}
		if len(left) > 0 {
			kind := map[meta.ResourceType]string{meta.ResourceBroker: "broker", meta.ResourceGroup: "group"}[r.kind]
			t.warnf("the dynamic settings %q of %s %q are not imported; set them again if you need them",
				left, cmp.Or(kind, "client metrics subscription"), cmp.Or(r.name, "<default>"))
		}
	}
}

// portable excludes settings that depend on Kafka's listeners and files, or that would affect later work in a repair.
func (t *translation) portable(r resource, name string) bool {
	if r.kind != meta.ResourceBroker {
		return len(t.before.GroupConfig(r.name))+len(t.before.ClientMetrics(r.name)) == 0
	}
	key, known := config.BrokerKey(name)
	return known && !key.Sensitive() && t.before.Version() == 0 &&
		!slices.ContainsFunc([]string{"listener", "ssl.", "sasl.", "principal."}, func(part string) bool { return strings.Contains(name, part) })
}

func (t *translation) addQuotas() {
	byName := func(a, b quotaKey) int { return cmp.Or(cmp.Compare(a.label, b.label), cmp.Compare(a.name, b.name)) }
	for _, key := range slices.SortedFunc(maps.Keys(t.kafka.quotas), byName) {
		value := strconv.FormatFloat(t.kafka.quotas[key], 'f', -1, 64)
		var err error
		switch {
		case key.invalid:
			err = errors.New("the entity is not supported")
		case t.before.Quota(key.entity) != nil:
			err = errors.New("the entity has quotas already")
		default:
			change := meta.QuotaChange{Entity: key.entity, Values: []meta.ConfigValue{{Name: key.name, Value: &value}}}
			err = t.execute(meta.AlterQuotas{Changes: []meta.QuotaChange{change}}, meta.Env{})
		}
		if err != nil {
			t.warnf("the quota %q=%s of %s is not imported: %v", key.name, value, key.label, err)
		} else {
			t.Quotas++
		}
	}
}

// addACLs imports all ACLs or fails, because a missing one can grant access.
func (t *translation) addACLs() error {
	byText := func(a, b acl.Binding) int { return cmp.Compare(a.String(), b.String()) }
	for _, b := range slices.SortedFunc(maps.Values(t.kafka.acls), byText) {
		if err := t.execute(meta.CreateACLs{Bindings: []acl.Binding{b}}, meta.Env{}); err != nil {
			return fmt.Errorf("ACL %s: %w", b, err)
		}
		t.ACLs++
	}
	return nil
}

func (t *translation) addCredentials() error {
	byUser := func(a, b meta.ScramCredential) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Mechanism, b.Mechanism))
	}
	for _, c := range slices.SortedFunc(maps.Values(t.kafka.credentials), byUser) {
		if len(t.before.ScramCredentials(c.User)) > 0 {
			t.warnf("user %q keeps the current password; Kafka's SCRAM credential is not imported", c.User)
			continue
		}
		if err := t.execute(meta.AlterScramCredentials{Changes: []meta.ScramChange{{Credential: c}}}, meta.Env{}); err != nil {
			return fmt.Errorf("SCRAM credential of %q: %w", c.User, err)
		}
		t.Credentials++
	}
	return nil
}

func (t *translation) addAdvice() {
	if n := len(t.kafka.tokens); n > 0 {
		t.warnf("delegation tokens are not imported (%d); their owners must create new ones", n)
	}
	if topic := t.draft.Image.Topic(meta.ShareGroupState); topic != nil && t.kafka.topics[topic.ID] != nil {
		t.warnf("the positions of share groups are not imported; set them with `sluice group seek` before their consumers start")
	}
	if t.before.NextProducerID() > 0 && t.kafka.nextProducer > 0 {
		t.warnf("producers that started after the first import may have ids that Kafka used; restart them before they write to imported topics")
	}
	if t.ACLs > 0 {
		t.warnf("because of the ACLs, the broker starts only with authorizer.class.name")
	}
	if t.Credentials > 0 {
		t.warnf("SCRAM credentials protect nothing until the broker has a SASL listener")
	}
	otherwise := "or topics that rely on them lose records older than 7 days"
	if t.draft.Image.SettingsUnconfirmed() {
		otherwise = `then run "sluice cluster confirm-settings"; retention and compaction wait until then`
	}
	t.warnf("server.properties is not part of the directory; start Sluice with Kafka's log.retention.* and log.cleanup.policy, %s", otherwise)
}
