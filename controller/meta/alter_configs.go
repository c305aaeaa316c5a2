package meta

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// alterConfigs follows Kafka's checks and their order (docs/contributing/behaviour.md, row 59).
func (e *execution) alterConfigs(c AlterConfigs) Result {
	type resource struct {
		kind ResourceType
		name string
	}
	if len(c.Resources) == 0 && !c.ValidateOnly {
		e.completeRemovals(c.Complete)
	}
	copies := make(map[resource]int, len(c.Resources))
	for _, r := range c.Resources {
		copies[resource{r.Type, r.Name}]++
	}
	var res AlterConfigsResult
	for _, r := range c.Resources {
		row := AlteredResource{Type: r.Type, Name: r.Name}
		var record Record
		if copies[resource{r.Type, r.Name}] > 1 {
			row.Err = kafkaproto.Faultf(kerr.InvalidRequest, "Each resource must appear at most once.")
		} else if record, row.Err = e.alter(r, c.Replace); row.Err == nil {
			row.Err = cmp.Or(e.checkMirroredSettings(r, record), e.checkSuspension(r), e.checkRemovals(r, record))
			record = e.delayRemovals(r, record)
		}
		if g, ok := record.(groupConfigRecord); ok && row.Err == nil {
			record, row.Err = chargeGroupConfig(e, c.User, c.UserLimit, g)
		}
		if t, ok := record.(topicConfigRecord); ok && row.Err == nil && !c.IgnoreLimits {
			row.Err = e.admitSettings(e.image.Topic(r.Name), t)
		}
		if t, ok := record.(topicConfigRecord); ok && row.Err == nil && c.User != "" {
			row.Err = chargeTopicConfig(e, c.UserLimit, e.image.Topic(r.Name), t)
		}
		if row.Err == nil && record != nil && !c.ValidateOnly {
			e.emit(record)
		}
		res.Resources = append(res.Resources, row)
	}
	return res
}

// alter makes the record of one resource's change; nil when nothing changes.
func (e *execution) alter(r AlterResource, replace bool) (Record, error) {
	if err := checkOps(r.Ops, replace); err != nil {
		return nil, err
	}

	record, err := e.alterResource(r, replace)
	if err == nil {
		err = e.checkProtection(r, record)
	}
	if err != nil {
		return nil, err
	}
	return record, nil
}

func (e *execution) alterResource(r AlterResource, replace bool) (Record, error) {
	switch r.Type {
	case ResourceTopic:
		return e.alterTopic(r, replace)
	case ResourceBroker:
		return e.alterBroker(r, replace)
	case ResourceGroup:
		return e.alterGroup(r, replace)
	case ResourceLimit:
		return e.alterLimit(r, replace)
	case resourceClientMetrics:
		return e.alterClientMetrics(r, replace)
	}
	return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Unknown resource type %d", r.Type)
}

// checkOps refuses what is wrong whatever the keys are.
func checkOps(ops []AlterOp, replace bool) error {
	seen := make(map[string]bool, len(ops))
	var null []string
	for _, op := range ops {
		if seen[op.Name] {
			return kafkaproto.Faultf(kerr.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[op.Name] = true
		if op.Value == nil && (replace || op.Op != OpDelete) {
			null = append(null, op.Name)
		}
	}
	if len(null) > 0 {
		return kafkaproto.Faultf(kerr.InvalidRequest, "Null value not supported for : %s",
			strings.Join(null, ","))
	}
	for _, op := range ops {
		if !replace && (op.Op < OpSet || op.Op > OpSubtract) {
			return kafkaproto.Faultf(kerr.InvalidRequest, "Unknown operation %d on key %s", op.Op, op.Name)
		}
	}
	return nil
}

func (e *execution) alterTopic(r AlterResource, replace bool) (Record, error) {
	if r.Name == "" {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Default topic resources are not allowed.")
	}
	if err := CheckTopicName(r.Name); err != nil {
		return nil, err
	}
	t := e.image.Topic(r.Name)
	if t == nil {
		return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.",
			r.Name)
	}
	if err := e.image.checkNotSeeding(t); err != nil {
		return nil, err
	}
	if r.IfVersion > 0 && r.IfVersion != t.Version {
		return nil, kafkaproto.Faultf(kerr.InvalidUpdateVersion,
			"topic %s is at version %d, the change expected %d", t.Name, t.Version, r.IfVersion)
	}
	next, err := altered(t.Config, r.Ops, replace, keyRules{
		list:      config.TopicList,
		inForce:   func(name string) string { v, _ := e.layers.TopicText(name, t.Config); return v },
		canonical: config.CanonicalTopic,
	})
	if err != nil {
		return nil, err
	}
	settleSuspension(t.Config, next, replace)
	if err := e.checkTiering(t.Name, t.Config, next); err != nil {
		return nil, err
	}
	if err := e.validateTopic(t.Name, next); err != nil {
		return nil, err
	}
	if err := checkViewChange(t, next); err != nil {
		return nil, err
	}
	set, remove := difference(t.Config, next)
	author := newAuthor(t, next, r.Author)
	if len(set)+len(remove) == 0 && author == nil {
		return nil, nil
	}
	if err := e.checkSettings(set, config.TopicKey); err != nil {
		return nil, err
	}
	return topicConfigRecord{ID: id(t.ID), Version: t.Version + 1, Set: set, Delete: remove, Author: author}, nil
}

// validateTopic checks the canonical overrides of a topic as a whole.
func (e *execution) validateTopic(name string, overrides map[string]string) error {
	if IsInternal(name) || name == SchemasTopic {
		if s := e.layers.Topic(overrides); s.StrictOrder || s.DeadLetters || len(s.AckedGroups) > 0 || s.Validation != (config.Validation{}) {
			return kafkaproto.Faultf(kerr.InvalidConfig,
				"Internal topic %s cannot have strict order, acked retention, dead letters or schema validation.", name)
		}
	}
	if err := e.checkFieldReaders(name, overrides); err != nil {
		return err
	}
	return e.layers.ValidateTopic(overrides)
}

func (e *execution) alterBroker(r AlterResource, replace bool) (Record, error) {
	if r.Name != "" {
		n, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest,
				"Node id must be an integer, but it is: %s", r.Name)
		}
		if r.Name = strconv.FormatInt(n, 10); e.image.Node(kafkaproto.NodeID(n)) == nil {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest,
				"Unexpected broker id, expected %d, but received %s", e.env.Node, r.Name)
		}
	}
	old, version := map[string]string(nil), int64(0)
	if c := e.image.brokers[r.Name]; c != nil {
		old, version = c.values, c.version
	}
	touched := make(map[string]string)
	next, err := altered(old, r.Ops, replace, keyRules{
		list: config.BrokerList,
		inForce: func(name string) string {
			if v, ok := old[name]; ok {
				return v
			}
			return e.layers.BrokerText(name)
		},
		canonical: func(name, value string) (string, error) {
			touched[name] = value
			return value, nil
		},
	})
	if err != nil {
		return nil, err
	}
	// Checked together: Kafka names all read-only keys of a request in one sentence.
	canonical, err := config.CanonicalBroker(touched, r.Name == "")
	if err != nil {
		return nil, err
	}
	maps.Copy(next, canonical)
	if value, ok := old[config.UnconfirmedKey]; ok && replace { // only a request that names the key confirms the settings
		next[config.UnconfirmedKey] = value
	}
	set, remove := difference(old, next)
	if next[config.RegistryFollowKey] == "" {
		r.Author = nil
	}
	if len(set)+len(remove) == 0 && r.Author == nil {
		return nil, nil
	}
	if err := e.checkSettings(set, config.BrokerKey); err != nil {
		return nil, err
	}
	if _, ok := set[config.LeaderRacksKey]; ok && r.Name != "" {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%s applies to the whole cluster: set it without a broker id.", config.LeaderRacksKey)
	}
	if err := e.checkDeleteDelay(r.Name, set); err != nil {
		return nil, err
	}
	return brokerConfigRecord{Broker: r.Name, Version: version + 1, Set: set, Delete: remove, FollowAuthor: r.Author}, nil
}

// keyRules are how the keys of one kind of resource are treated.
type keyRules struct {
	list      func(name string) bool
	inForce   func(name string) string
	canonical func(name, value string) (string, error)
}

// altered gives the settings after the operations.
func altered(
	old map[string]string, ops []AlterOp, replace bool, rules keyRules,
) (map[string]string, error) {
	next := make(map[string]string, len(old)+len(ops))
	if !replace {
		maps.Copy(next, old)
	}
	for _, op := range ops {
		value := ""
		switch {
		case replace || op.Op == OpSet:
			value = *op.Value
		case op.Op == OpDelete:
			delete(next, op.Name)
			continue
		default:
			word := "APPEND"
			if op.Op == OpSubtract {
				word = "SUBTRACT"
			}
			if !rules.list(op.Name) {
				return nil, kafkaproto.Faultf(kerr.InvalidConfig,
					"Can't %s to key %s because its type is not LIST.", word, op.Name)
			}
			value = joined(rules.inForce(op.Name), *op.Value, op.Op)
		}
		canonical, err := rules.canonical(op.Name, value)
		if err != nil {
			return nil, err
		}
		if op.Op == OpAppend && len(canonical) > math.MaxInt16 { // DescribeConfigs could not return it
			return nil, kafkaproto.Faultf(kerr.InvalidConfig, "The value of %s has %d bytes; the limit is %d.", op.Name, len(canonical), math.MaxInt16)
		}
		next[op.Name] = canonical
	}
	return next, nil
}

// joined appends items to a list, or takes them out. Items that are there already are not added
// again, and taking out what is not there is no error.
func joined(list, items string, op Op) string {
	var all []string
	for _, item := range strings.Split(list, ",") {
		if item != "" {
			all = append(all, item)
		}
	}
	for _, item := range strings.Split(items, ",") {
		item = strings.TrimSpace(item)
		switch at := slices.Index(all, item); {
		case op == OpSubtract && at >= 0:
			all = slices.Delete(all, at, at+1)
		case op == OpAppend && at < 0:
			all = append(all, item)
		}
	}
	return strings.Join(all, ",")
}

// difference gives what turns old into next.
func difference(old, next map[string]string) (set map[string]string, remove []string) {
	set = make(map[string]string)
	for name, value := range next {
		if was, ok := old[name]; !ok || was != value {
			set[name] = value
		}
	}
	for name := range old {
		if _, ok := next[name]; !ok {
			remove = append(remove, name)
		}
	}
	slices.Sort(remove)
	return set, remove
}
