package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/loss"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

// settingsPages list and edit the settings of one kind of resource.
type settingsPages struct {
	// own is the source of the settings that the resource itself overrides.
	own  string
	key  func(name string) (*config.Key, bool)
	open func(*request) (*page, settings.Resource, error)
}

var (
	topicSettings = settingsPages{"topic", config.TopicKey, func(r *request) (*page, settings.Resource, error) {
		p, _, err := topicPage(r)
		return p, settings.Topic(r.topic()), err
	}}
	groupSettings = settingsPages{"group", config.GroupKey, func(r *request) (*page, settings.Resource, error) {
		return groupPage(r), settings.Group(r.get("name")), nil
	}}
	brokerSettings = settingsPages{"broker", config.BrokerKey, func(r *request) (*page, settings.Resource, error) {
		id, err := r.integer("name", 0, 0, math.MaxInt32)
		return &page{Title: "Broker " + digits(id), Crumbs: []link{to("Brokers", "/brokers")}}, settings.Broker(int32(id)), err
	}}
)

func (s settingsPages) list(r *request) (*page, error) {
	p, resource, err := s.open(r)
	if err != nil {
		return nil, err
	}
	all, err := settings.Describe(r.ctx, r.client, resource)
	if err != nil {
		return p, err
	}
	settings.MarkUneven(r.ctx, r.client, resource, all)
	_, topic, _ := resource.Parts()
	editable := s.own != "topic" || r.offers(topic, topics.Configuring)
	p.Toolbar = r.searchBox("Filter settings", field{Name: "name", Type: hidden})
	var changed, defaults []settings.Setting
	for _, setting := range all {
		switch {
		case !r.matches(setting.Name):
		case setting.Source == "default" && setting.OnBrokers == nil:
			defaults = append(defaults, setting)
		default:
			changed = append(changed, setting)
		}
	}
	t := newTable("", "Setting", "Value", "Source", "")
	t.Empty = r.nothing("No settings", "")
	for _, setting := range paginate(r, t, append(changed, defaults...)) {
		name, source, edit := code(setting.Name), badged(badge{setting.Source, neutral}), actionCell(nil)
		if setting.Source != "default" {
			source.Badges[0].Tone = info
			if text := orZero(setting.Default); text != "" {
				source.Note = "Default: " + shorten(text, 24)
			}
		}
		source.Note = cmp.Or(setting.Uneven(), source.Note)
		if key, ok := s.key(setting.Name); ok {
			name.Doc = markdown(key.Doc)
			if editable && !setting.Sensitive && (s.own != "broker" || !key.ReadOnly()) {
				edit.Links = r.changes(to("Edit", address(r.http.URL.EscapedPath()+"/edit", "name", r.get("name"), "setting", setting.Name)))
			}
		}
		t.add(name, settingValue(setting), source, edit)
	}
	return p.add(t), nil
}

// settingValue adds the duration or size that a number stands for.
func settingValue(s settings.Setting) cell {
	c := code(cmp.Or(shorten(orZero(s.Value), 1000), absent))
	switch n, err := strconv.ParseInt(c.Text, 10, 64); {
	case s.Sensitive:
		c.Text = "(hidden)"
	case err != nil || n < 1000:
	case n == math.MaxInt64:
		c.Note = "unlimited"
	case strings.HasSuffix(s.Name, ".ms"):
		c.Note = duration(n)
	case strings.HasSuffix(s.Name, ".bytes"):
		c.Note = size(n)
	}
	return c
}

func (s settingsPages) edit(r *request) (*dialog, error) {
	p, resource, err := s.open(r)
	if err != nil {
		return nil, err
	}
	all, err := settings.Describe(r.ctx, r.client, resource)
	name := r.get("setting")
	key, known := s.key(name)
	i := slices.IndexFunc(all, func(s settings.Setting) bool { return s.Name == name })
	if i < 0 || !known || key.Sensitive() {
		return nil, cmp.Or(err, ops.Errorf(ops.NotFound, "%s has no setting %q that the console can change", resource, name))
	}

	value := field{Name: "value", Label: name, Value: resource.ForForm(name, orZero(all[i].Value)), Mono: true, Doc: markdown(key.Doc)}
	if example := resource.Example(name); example != "" {
		value.Help = "Give a unit, as in " + example + "."
	}
	d := &dialog{
		title: "Change setting", submit: "Preview", fields: []field{value},
		back: to(p.Title, address(strings.TrimSuffix(r.http.URL.EscapedPath(), "/edit"), "name", r.get("name"))),
	}

	isBroker := s.own == "broker"
	if isBroker {
		d.fields = append(d.fields, field{Name: "scope", Label: "Applies to", Choices: []choice{{"", "Only " + resource.String()}, {"all", "All brokers"}}})
	}
	if all[i].Source == s.own || (isBroker && all[i].Source == "cluster") || r.has("inherit") {
		d.fields = append(d.fields, field{Name: "inherit", Label: "Remove the override and inherit the default", Type: checkbox})
	}
	if isBroker && r.get("scope") == "all" {
		resource = settings.Broker(-1)
	}
	d.plan = func() (*change, error) { return planSetting(r, resource, all[i]) }
	return d, nil
}

// settingEdit reads the form, and returns the change with the cell that shows it.
func (r *request) settingEdit(resource settings.Resource, current settings.Setting) (kadm.AlterConfig, cell, error) {
	edit := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: current.Name}
	if r.has("inherit") {
		if current.Source == "cluster" && r.has("name") && resource != settings.Broker(-1) {
			return edit, cell{}, invalid("%s has no value of its own; to remove the common value, choose All brokers", resource)
		}
		return edit, text("inherited"), nil
	}

	value, err := resource.RequireUnit(current.Name, r.get("value"))
	edit.Op, edit.Value = kadm.SetConfig, &value
	shown := settingValue(settings.Setting{Name: current.Name, Value: &value})
	if readable := resource.ForForm(current.Name, value); shown.Note == "" && readable != value {
		shown.Note = readable
	}
	return edit, shown, err
}

func planSetting(r *request, resource settings.Resource, current settings.Setting) (*change, error) {
	edit, next, err := r.settingEdit(resource, current)
	if err != nil {
		return nil, err
	}
	changes := settings.Confirmed([]kadm.AlterConfig{edit}) // The preview names what they delete.
	if err := settings.Alter(r.ctx, r.client, resource, changes, true); err != nil {
		return nil, err
	}
	report := loss.Estimate(r.ctx, r.client, resource, changes)
	if report.Refusal != nil {
		return nil, report.Refusal
	}

	t := newTable("", "Setting", "Now", "Afterwards")
	t.add(code(current.Name), settingValue(current), next)
	c := &change{
		warning: "The change applies to " + resource.String() + " immediately.", effect: []block{t}, done: "Changed " + current.Name + ".",
		apply: func() error { return settings.Alter(r.ctx, r.client, resource, changes, false) },
	}
	for _, lost := range report.Lost {
		c.warning += " It deletes " + lost + "."
	}
	c.warnOfRetention(r, resource, current.Name, report.Tiered)
	if warnings := cluster.SettingWarnings(r.ctx, r.client, resource, changes); len(warnings) > 0 {
		c.warning += " " + warningText(warnings)
	}

	// The number of expired records grows all the time, so only a new kind of loss needs another preview.
	return c, unchanged(r, c, "setting or its effect", fmt.Sprintf("%q %d", orZero(current.Value), len(report.Lost)))
}

// warnOfRetention says whether a setting deletes records permanently. Some tiered topics are known to lose records.
func (c *change) warnOfRetention(r *request, resource settings.Resource, name string, tiered []string) {
	retains := strings.Contains(name, "retention") || strings.Contains(name, "cleanup.policy")
	if retains && len(tiered) == 0 {
		tiered = loss.Tiered(r.ctx, r.client, resource)
	}

	switch {
	case len(tiered) > 0:
		c.warning += " Records that the new value does not retain are deleted. Only a tiered topic can get them back."
		c.adviseUndo(r, objects.DeletedRecords, tiered...)
	case retains:
		c.warning += " Records that the new value does not retain are deleted permanently."
	}
}
