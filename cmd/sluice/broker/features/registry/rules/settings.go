package rules

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Config is the configuration of a subject, a context or the registry. An empty field is inherited.
type Config struct {
	Alias            string    `json:"alias,omitempty"`
	Normalize        *bool     `json:"normalize,omitempty"`
	ValidateFields   *bool     `json:"validateFields,omitempty"`
	ValidateNew      *bool     `json:"validateNewSchemas,omitempty"`
	ValidateRules    bool      `json:"validateRules,omitempty"`
	Level            string    `json:"compatibilityLevel,omitempty"`
	Policy           string    `json:"compatibilityPolicy,omitempty"`
	Group            string    `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  *Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata *Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   *RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  *RuleSet  `json:"overrideRuleSet,omitempty"`
}

// The modes.
const (
	ReadWrite        = "READWRITE"
	ReadOnly         = "READONLY"
	ReadOnlyOverride = "READONLY_OVERRIDE"
	Import           = "IMPORT"
)

const lenient = "LENIENT"

var directions = map[string]format.Direction{
	"NONE": 0, "BACKWARD": format.Backward, "FORWARD": format.Forward, "FULL": format.Full,
	"BACKWARD_TRANSITIVE": format.Backward, "FORWARD_TRANSITIVE": format.Forward, "FULL_TRANSITIVE": format.Full,
}

func (c Config) normalizes() bool { return c.Normalize != nil && *c.Normalize }

func (c Config) validatesNew() bool { return c.ValidateNew == nil || *c.ValidateNew }

// Stored returns the form of meta.SubjectSettings.Config.
func (c Config) Stored() string { return stored(&c) }

// over fills the empty fields from base, except for the alias.
func (c Config) over(base Config) Config {
	c.Normalize, c.Level = cmp.Or(c.Normalize, base.Normalize), cmp.Or(c.Level, base.Level)
	c.ValidateFields, c.ValidateNew = cmp.Or(c.ValidateFields, base.ValidateFields), cmp.Or(c.ValidateNew, base.ValidateNew)
	c.Policy, c.Group = cmp.Or(c.Policy, base.Policy), cmp.Or(c.Group, base.Group)
	c.DefaultMetadata, c.OverrideMetadata = cmp.Or(c.DefaultMetadata, base.DefaultMetadata), cmp.Or(c.OverrideMetadata, base.OverrideMetadata)
	c.DefaultRuleSet, c.OverrideRuleSet = cmp.Or(c.DefaultRuleSet, base.DefaultRuleSet), cmp.Or(c.OverrideRuleSet, base.OverrideRuleSet)
	return c
}

// OwnConfig returns the configuration that is stored for exactly this subject.
func (s State) OwnConfig(subject string) (Config, bool) {
	if c := restored[Config](s.Schemas.Settings(subject).Config); c != nil {
		return *c, true
	}
	return Config{}, false
}

// globalScope has the settings that all contexts inherit, before those of the default context.
const globalScope = ":.__GLOBAL:"

func contextScope(subject string) string {
	context, _ := Split(subject)
	return Qualify(context, "")
}

// Config returns the configuration in force: the subject's, then its context's, then the registry's.
func (s State) Config(subject string) Config {
	own, _ := s.OwnConfig(subject)
	context, _ := s.OwnConfig(contextScope(subject))
	shared, _ := s.OwnConfig(globalScope)
	global, _ := s.OwnConfig("")
	return own.over(context).over(shared).over(global).over(Config{Level: "BACKWARD"})
}

// Resolve returns the subject that an alias stands for, or else the subject itself.
func (s State) Resolve(subject string) string {
	if c, _ := s.OwnConfig(subject); c.Alias != "" {
		context, _ := Split(subject)
		return Qualify(context, c.Alias)
	}
	return subject
}

// Mode returns the mode in force.
func (s State) Mode(subject string) string {
	context, global := s.Schemas.Settings(contextScope(subject)).Mode, s.Schemas.Settings("").Mode
	shared := s.Schemas.Settings(globalScope).Mode
	switch {
	case s.Following != "":
		return ReadOnly
	case global == ReadOnlyOverride || shared == ReadOnlyOverride || context == ReadOnlyOverride:
		return ReadOnlyOverride
	}
	return cmp.Or(s.Schemas.Settings(subject).Mode, context, shared, global, ReadWrite)
}

func (s State) checkNotFollowing() error {
	if s.Following == "" {
		return nil
	}
	return Errorf(NotPermitted, "The registry is read-only while it follows topic %s: make the change in the registry that writes that "+
		"topic, or promote its mirror and remove sluice.schema.registry.follow.topic.", s.Following)
}

func (s State) checkWritable(subject string) error {
	if mode := s.Mode(subject); s.Following == "" && strings.HasPrefix(mode, ReadOnly) {
		return Errorf(NotPermitted, "Subject %q is in read-only mode (%s): set the mode to READWRITE.", subject, mode)
	}
	return s.checkNotFollowing()
}

func (s State) replace(settings meta.SubjectSettings) *meta.ChangeSchemas {
	if settings == s.Schemas.Settings(settings.Subject) {
		return nil
	}
	return &meta.ChangeSchemas{Epoch: s.Schemas.Epoch(), Settings: []meta.SubjectSettings{settings}}
}

// SetConfig changes the fields that update sets. A nil alias keeps the alias.
func (s State) SetConfig(subject string, update Config, alias *string) (*meta.ChangeSchemas, error) {
	old, _ := s.OwnConfig(subject)
	next, settings := update.over(old), s.Schemas.Settings(subject)
	next.Alias = *cmp.Or(alias, &old.Alias)
	settings.Config = next.Stored()
	_, known := directions[update.Level]
	switch {
	case update.Level != "" && !known:
		return nil, Errorf(InvalidLevel, "Invalid compatibility level %.40q: use NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, "+
			"FORWARD_TRANSITIVE or FULL_TRANSITIVE.", update.Level)
	case update.Policy != "" && update.Policy != "STRICT" && update.Policy != lenient:
		return nil, Errorf(InvalidLevel, "Invalid compatibility policy %.40q: use STRICT or LENIENT.", update.Policy)
	case update.ValidateRules:
		return nil, Errorf(InvalidLevel, "validateRules is not supported: the registry stores rules, and only clients check and run them.")
	case update == Config{} && alias == nil:
		return nil, Errorf(InvalidLevel, `The request sets nothing: send a field such as "compatibility".`)
	case len(settings.Config) > maxContractBytes:
		return nil, Errorf(TooLarge, "The configuration exceeds the limit of %d KiB.", maxContractBytes>>10)
	}
	return s.replace(settings), cmp.Or(CheckSubject(next.Alias), s.checkWritable(subject))
}

// DeleteConfig removes a subject's own configuration, and returns it.
func (s State) DeleteConfig(subject string) (Config, *meta.ChangeSchemas, error) {
	old, ok := s.OwnConfig(subject)
	if subject == "" {
		old = s.Config("")
	} else if !ok {
		return old, nil, errNoSubject(subject)
	}
	settings := s.Schemas.Settings(subject)
	settings.Config = ""
	return old, s.replace(settings), s.checkWritable(subject)
}

// SetMode changes a subject's own mode. Entering IMPORT needs force, or no live version in the subject or context.
func (s State) SetMode(subject, mode string, force bool) (*meta.ChangeSchemas, error) {
	if !slices.Contains([]string{ReadWrite, ReadOnly, ReadOnlyOverride, Import}, mode) {
		return nil, Errorf(InvalidMode, "Invalid mode %.40q: use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.", mode)
	}
	if err := s.checkNotFollowing(); err != nil {
		return nil, err
	}
	if mode == Import && !force && s.Mode(subject) != Import {
		for other := range s.Schemas.Subjects(subject) {
			if _, live := s.Schemas.Latest(other); live && (other == subject || contextScope(other) == subject) {
				return nil, Errorf(NotPermitted, "Cannot import since found existing subjects: delete them, or set force=true.")
			}
		}
	}
	settings := s.Schemas.Settings(subject)
	settings.Mode = mode
	return s.replace(settings), nil
}

// DeleteMode removes a subject's own mode, and returns it.
func (s State) DeleteMode(subject string) (string, *meta.ChangeSchemas, error) {
	settings := s.Schemas.Settings(subject)
	old := settings.Mode
	if old == "" && subject != "" {
		return "", nil, errNoSubject(subject)
	}
	settings.Mode = ""
	return cmp.Or(old, ReadWrite), s.replace(settings), s.checkNotFollowing()
}
