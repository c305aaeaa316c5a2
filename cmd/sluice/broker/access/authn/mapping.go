package authn

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

const mappingKey = "ssl.principal.mapping.rules"

var (
	ruleSyntax = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:[^/\\]|\\.)*)/((?:[^/\\]|\\.)*)/([LU]?))\s*(?:,|$)`)
	// replacementSyntax finds what is not literal in a Java replacement string.
	replacementSyntax = regexp.MustCompile(`\\.|\$(?:\d+|\{\w+\})?`)
	// classSetSyntax finds Java's nested and intersected character classes, which Go would read as literals.
	classSetSyntax = regexp.MustCompile(`\[[^\]]*(?:&&|\[)`)
	escapeSyntax   = regexp.MustCompile(`\\.`)
)

// MappingRules map certificate subjects to user names. The first rule that matches applies. No rules mean DEFAULT.
type MappingRules []mappingRule

type mappingRule struct {
	pattern    *regexp.Regexp // nil for DEFAULT
	whole      *regexp.Regexp // the pattern, anchored
	emptyAtEnd *regexp.Regexp // one character, then the pattern
	template   string
	letterCase string // "L", "U" or ""
}

// RulesFor returns the ssl.principal.mapping.rules of a listener.
func RulesFor(static *config.Static, listener string) (MappingRules, error) {
	rules, err := parseMappingRules(scope{static: static, listener: listener}.get(mappingKey))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", mappingKey, err)
	}
	return rules, nil
}

func parseMappingRules(text string) (MappingRules, error) {
	var rules MappingRules
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("invalid rule at %.80q: expected DEFAULT or RULE:pattern/replacement/[LU]", text)
		}
		rule := mappingRule{letterCase: m[3]}
		if strings.HasPrefix(text, "RULE:") {
			if err := rule.compile(m[1], m[2]); err != nil {
				return nil, fmt.Errorf("invalid rule %.200q: %w", m[0], err)
			}
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
}

func (r *mappingRule) compile(pattern, replacement string) (err error) {
	if classSetSyntax.MatchString(escapeSyntax.ReplaceAllString(pattern, "_")) {
		return errors.New("nested and intersected character classes are not supported")
	}
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`^(?:` + pattern + `)$`); err != nil {
		return err
	}
	if r.emptyAtEnd, err = regexp.Compile(`^(?s:.)(?:` + pattern + `)$`); err != nil {
		return err
	}
	r.template = replacementSyntax.ReplaceAllStringFunc(replacement, func(token string) string {
		switch {
		case token[0] == '\\':
			return strings.ReplaceAll(token[1:], "$", "$$")
		case token == "$" || token[1] == '{' && r.pattern.SubexpIndex(token[2:len(token)-1]) < 0:
			err = fmt.Errorf("%s does not refer to a group", token)
			return ""
		case token[1] == '{':
			return token
		}
		for end := len(token); end > 1; end-- { // the longest number that is a group
			if group, err := strconv.Atoi(token[1:end]); err == nil && group <= r.pattern.NumSubexp() {
				return fmt.Sprintf("${%d}%s", group, token[end:])
			}
		}
		return "$" + token // Kafka keeps a reference to a missing group as text
	})
	return err
}

// Principal returns the principal of a certificate that the caller has verified.
func (rules MappingRules) Principal(leaf *x509.Certificate) (string, error) {
	subject, err := subjectName(leaf)
	if err != nil {
		return "", err
	}
	name, ok := rules.apply(subject)
	if !ok {
		return "", fmt.Errorf("no rule of %s matches %.200q; end the rules with DEFAULT to accept it", mappingKey, subject)
	}
	return userPrefix + name, nil
}

func (rules MappingRules) apply(subject string) (name string, ok bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return subject, true
		}
		if r.whole.MatchString(subject) {
			return r.replace(subject), true
		}
	}
	return subject, len(rules) == 0
}

func (r *mappingRule) replace(subject string) string {
	name := r.pattern.ReplaceAllString(subject, r.template)
	// Java also replaces an empty match that directly follows the last match, so RULE:.*/x/ gives xx.
	matches := r.pattern.FindAllStringIndex(subject, -1)
	if last := matches[len(matches)-1]; last[0] < last[1] && last[1] == len(subject) {
		if end := subject[len(subject)-1:]; r.emptyAtEnd.MatchString(end) {
			name = string(r.pattern.ExpandString([]byte(name), r.template, "", nil))
		}
	}
	switch r.letterCase {
	case "L":
		return strings.ToLower(name)
	case "U":
		return strings.ToUpper(name)
	}
	return name
}
