package registry

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
)

// isScope reports whether the request is for the registry or a context.
func (c *call) isScope() bool { return rules.Topic(c.subject) == "" }

// requireSettings lets every caller read the settings of a scope, which its own subjects inherit.
func (c *call) requireSettings() error {
	if c.isScope() {
		return nil
	}
	return c.require(acl.Describe, c.subject)
}

// inherits reports whether a read returns the settings in force.
func (c *call) inherits() bool {
	return c.flag("defaultToGlobal") || c.path["{subject}"] == "" || c.subject == ""
}

func (c *call) getConfig() (outcome, error) {
	if err := c.requireSettings(); err != nil {
		return outcome{}, err
	}
	own, ok := c.OwnConfig(c.subject)
	switch inForce := c.Config(c.subject); {
	case c.inherits():
		own = inForce
	case !ok:
		return outcome{}, rules.Errorf(rules.NoConfig, "Subject '%s' does not have subject-level compatibility configured", c.subject)
	}
	return outcome{body: own}, nil
}

func (c *call) putConfig() (outcome, error) {
	var body struct {
		rules.Config
		Alias         *string `json:"alias,omitempty"`
		Compatibility string  `json:"compatibility,omitempty"`
	}
	if err := cmp.Or(c.require(acl.AlterConfigs, c.subject), c.decode(&body)); err != nil {
		return outcome{}, err
	}
	if context, _ := rules.Split(c.subject); body.Alias != nil && *body.Alias != "" {
		// Whoever registers under the subject then writes to the alias's target.
		if target := rules.Qualify(context, *body.Alias); target != c.Resolve(c.subject) {
			if err := c.require(acl.Write, target); err != nil {
				return outcome{}, err
			}
		}
	}
	body.Compatibility, body.Level = strings.ToUpper(cmp.Or(body.Compatibility, body.Level)), ""
	body.Policy = strings.ToUpper(body.Policy)
	update := body.Config
	update.Level = body.Compatibility
	change, err := c.SetConfig(c.subject, update, body.Alias)
	c.detail = fmt.Sprintf("set compatibility=%s alias=%s", update.Level, *cmp.Or(body.Alias, new("")))
	return outcome{body, change}, err
}

func (c *call) deleteConfig() (outcome, error) {
	if err := c.require(acl.AlterConfigs, c.subject); err != nil {
		return outcome{}, err
	}
	old, change, err := c.DeleteConfig(c.subject)
	c.detail = "delete the configuration"
	return outcome{old, change}, err
}

type modeBody struct {
	Mode string `json:"mode"`
}

func (c *call) getMode() (outcome, error) {
	if err := c.requireSettings(); err != nil {
		return outcome{}, err
	}
	own := c.Schemas.Settings(c.subject).Mode
	switch {
	case c.inherits():
		own = c.Mode(c.subject)
	case own == "":
		return outcome{}, rules.Errorf(rules.NoMode, "Subject '%s' does not have subject-level mode configured", c.subject)
	}
	return outcome{body: modeBody{own}}, nil
}

func (c *call) putMode() (outcome, error) {
	var body modeBody
	err := cmp.Or(c.require(acl.AlterConfigs, c.subject), c.decode(&body))
	if body.Mode = strings.ToUpper(body.Mode); err == nil && body.Mode == rules.Import {
		err = c.require(acl.AlterConfigs, "")
	}
	if err != nil {
		return outcome{}, err
	}
	change, err := c.SetMode(c.subject, body.Mode, c.flag("force"))
	c.detail = "set mode " + body.Mode
	return outcome{body, change}, err
}

func (c *call) deleteMode() (outcome, error) {
	if err := c.require(acl.AlterConfigs, c.subject); err != nil {
		return outcome{}, err
	}
	old, change, err := c.DeleteMode(c.subject)
	c.detail = "delete the mode"
	return outcome{modeBody{old}, change}, err
}
