package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

const configFlags = connectionFlags + ` describe alter all add-config= delete-config=*
	entity-type= entity-name= entity-default topic= broker= broker-defaults user=`

// entity is what kafka-configs acts on. Without a name, it is every entity of the type.
type entity struct {
	kind, name string
	isDefault  bool
}

func (c *call) entity() (entity, error) {
	flag, err := c.oneOf("entity-type", "topic", "broker", "broker-defaults", "user")
	if err != nil {
		return entity{}, err
	}

	e := entity{kind: flag + "s", name: c.get(flag)}
	switch {
	case flag == "entity-type":
		e = entity{kind: c.get(flag), name: c.get("entity-name"), isDefault: c.has("entity-default")}
	case c.has("entity-name") || c.has("entity-default"):
		return e, usagef("--entity-name and --entity-default need --entity-type")
	case flag == "broker-defaults":
		e = entity{kind: "brokers", isDefault: true}
	}

	switch {
	case e.kind == "clients" || e.kind == "ips" || e.kind == "users" && e.isDefault:
		return e, errQuotas()
	case e.kind != "topics" && e.kind != "brokers" && e.kind != "users":
		return e, usagef("the entity type %q is not supported, only topics, brokers and users", e.kind)
	case e.isDefault && (e.kind != "brokers" || e.name != ""):
		return e, usagef("--entity-default is only for brokers, and excludes --entity-name")
	case c.has("alter") && e.name == "" && !e.isDefault:
		return e, usagef("--alter needs the name of an entity")
	}
	return e, nil
}

func errQuotas() error {
	return errors.New(`kafka-configs does not support quotas: use "sluice quota"`)
}

func (e entity) resource() (settings.Resource, error) {
	switch {
	case e.kind == "topics":
		return settings.Topic(e.name), nil
	case e.isDefault:
		return settings.Broker(-1), nil
	}

	id, err := strconv.ParseUint(e.name, 10, 31)
	if err != nil {
		return settings.Resource{}, usagef("invalid broker id %q", e.name)
	}
	return settings.Broker(int32(id)), nil
}

// String returns Kafka's words, such as "topic orders".
func (e entity) String() string { return strings.TrimSuffix(e.kind, "s") + " " + e.name }

func configs(c *call) error {
	action, err := c.oneOf("describe", "alter")
	if err != nil {
		return err
	}
	e, err := c.entity()
	if err != nil {
		return err
	}

	const selectors = "entity-type entity-name entity-default topic broker broker-defaults user"
	if action == "describe" {
		if err := c.only(action, selectors+" all"); err != nil {
			return err
		}
		return c.admin(func(ctx context.Context, cl *ops.Client) error { return c.describeConfigs(ctx, cl, e) })
	}

	added, err := splitSettings(c.get("add-config"))
	deleted := strings.FieldsFunc(strings.Join(c.all("delete-config"), ","), func(r rune) bool { return r == ',' || r == ' ' })
	if err == nil && len(added)+len(deleted) == 0 {
		err = usagef("--alter needs --add-config or --delete-config")
	}
	if err = cmp.Or(err, c.only(action, selectors+" add-config delete-config")); err != nil {
		return err
	}
	if e.kind == "users" {
		return c.alterUser(e, added, deleted)
	}
	return c.alterConfigs(e, added, deleted)
}

// splitSettings parses "a=1,b=[2,3]". Its errors omit the text, which may hold a password.
func splitSettings(text string) (map[string]string, error) {
	values := map[string]string{}
	for text != "" {
		key, rest, ok := strings.Cut(text, "=")
		if key = strings.TrimSpace(key); !ok || key == "" || strings.Contains(key, ",") {
			return nil, usagef("invalid --add-config: expected key=value,..., with a list in brackets")
		}

		var value string
		if list, isList := strings.CutPrefix(strings.TrimLeft(rest, " "), "["); isList {
			value, rest, ok = strings.Cut(list, "]")
			var stray string
			if stray, text, _ = strings.Cut(rest, ","); !ok || strings.TrimSpace(stray) != "" {
				return nil, usagef("invalid --add-config: a list must end with a bracket")
			}
		} else {
			value, text, _ = strings.Cut(rest, ",")
		}
		values[key] = strings.TrimSpace(value)
	}
	return values, nil
}

func (c *call) alterConfigs(e entity, added map[string]string, deleted []string) error {
	r, err := e.resource()
	if err != nil {
		return err
	}

	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(added)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new(added[key])})
	}
	for _, key := range deleted {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	err = c.admin(func(ctx context.Context, cl *ops.Client) error {
		if err := c.alterWithAdvice(ctx, cl, r, changes); err != nil {
			return err
		}

		for _, warning := range settings.Outranked(ctx, cl, r, changes) {
			c.Sayf("warning: %s", warning)
		}
		return nil
	})
	if err != nil {
		return err
	}

	c.warnOfNoEffect(r, added)
	if e.isDefault {
		c.Printf("Completed updating default config for brokers in the cluster.\n")
	} else {
		c.Printf("Completed updating config for %s.\n", e)
	}
	return nil
}

// expand returns the entity, or all of its type.
func (e entity) expand(ctx context.Context, cl *ops.Client) (all []entity, err error) {
	if e.name != "" || e.isDefault {
		return []entity{e}, nil
	}

	if e.kind == "topics" {
		found, err := topics.List(ctx, cl, true)
		for _, t := range found {
			all = append(all, entity{kind: e.kind, name: t.Name})
		}
		return all, err
	}

	brokers, err := cl.Brokers(ctx)
	for _, id := range brokers.NodeIDs() {
		all = append(all, entity{kind: e.kind, name: strconv.Itoa(int(id))})
	}
	return append(all, entity{kind: e.kind, isDefault: true}), err
}

func (c *call) describeConfigs(ctx context.Context, cl *ops.Client, selected entity) error {
	if selected.kind == "users" {
		return c.describeUsers(ctx, cl, selected)
	}

	all, err := selected.expand(ctx, cl)
	if err != nil {
		return err
	}
	for _, e := range all {
		r, err := e.resource()
		if err != nil {
			return err
		}

		found, err := settings.Describe(ctx, cl, r)
		switch {
		case err == nil:
			c.printSettings(e, found)
		case e.kind == "topics" && ops.KindOf(err) == ops.NotFound:
			c.Printf("The topic '%s' doesn't exist and doesn't have dynamic config.\n", e.name)
		default:
			return err
		}
	}
	return nil
}

func (c *call) printSettings(e entity, found []settings.Setting) {
	own := strings.TrimSuffix(e.kind, "s")
	switch {
	case e.isDefault:
		own = "cluster"
		c.Printf("Default configs for brokers in the cluster are:\n")
	case c.has("all"):
		c.Printf("All configs for %s are:\n", e)
	default:
		c.Printf("Dynamic configs for %s are:\n", e)
	}

	for _, s := range found {
		if s.Source != own && (e.isDefault || !c.has("all")) {
			continue
		}

		var synonyms []string
		for _, layer := range s.Synonyms {
			if !e.isDefault || settings.SourceName(layer.Source) == own {
				synonyms = append(synonyms, layer.Source.String()+":"+layer.Key+"="+*cmp.Or(layer.Value, new("null")))
			}
		}
		c.Printf("  %s=%s sensitive=%t synonyms={%s}\n", s.Name, *cmp.Or(s.Value, new("null")), s.Sensitive, strings.Join(synonyms, ", "))
	}
}
