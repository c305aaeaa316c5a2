package authn

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
)

const kerberosRulesKey = "sasl.kerberos.principal.to.local.rules"

var kerberosRuleSyntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^RULE:\[(?P<count>\d{1,9}):(?P<format>[^\]]*)\](?P<filter>\([^)]*\))?` +
		`(?P<substitution>s/(?P<from>[^/]*)/(?P<to>[^/]*)/(?P<global>g?))?/?(?P<case>[LU]?)$`)
})

// kerberosRules map principals to user names. The first rule that matches decides.
type kerberosRules struct {
	defaultRealm string
	list         []kerberosRule
}

type kerberosRule struct {
	text         string
	components   int
	format       string
	filter       *regexp.Regexp // may be nil
	substitution *substitution  // may be nil
	letterCase   string         // "L", "U" or ""
}

func parseKerberosRules(texts []string, defaultRealm string) (kerberosRules, error) {
	rules := kerberosRules{defaultRealm: defaultRealm}
	for _, text := range texts {
		rule := kerberosRule{text: strings.TrimSpace(text)}
		if err := rule.parse(); err != nil {
			return rules, fmt.Errorf("invalid rule %.200q: %w", rule.text, err)
		}
		rules.list = append(rules.list, rule)
	}
	return rules, nil
}

func (r *kerberosRule) isDefault() bool { return r.text == "DEFAULT" }

func (r *kerberosRule) parse() (err error) {
	if r.isDefault() {
		return nil
	}
	match := kerberosRuleSyntax().FindStringSubmatch(r.text)
	if match == nil {
		return errors.New("expected DEFAULT or RULE:[n:format](pattern)s/from/to/[g][/L or /U], with commas between rules")
	}

	part := func(name string) string { return match[kerberosRuleSyntax().SubexpIndex(name)] }
	r.components, _ = strconv.Atoi(part("count")) // It has at most nine digits.
	r.format = part("format")
	r.letterCase = part("case")

	if filter := part("filter"); filter != "" {
		var compiled mappingRule
		if err := compiled.compile(filter[1:len(filter)-1], ""); err != nil {
			return err
		}
		r.filter = compiled.whole
	}
	if part("substitution") != "" {
		r.substitution, err = newSubstitution(part("from"), part("to"), part("global") != "")
	}
	return err
}

// flaws describes the rules with which Kafka starts, but which admit nobody.
func (rules kerberosRules) flaws() (found []string) {
	if len(rules.list) == 0 {
		return []string{"there is no rule, so no Kerberos client can log in"}
	}

	for _, r := range rules.list {
		_, err := expandFormat(r.format, make([]string, min(r.components, 2)+1))
		if err == nil && r.substitution != nil {
			err = r.substitution.invalid
		}

		if err != nil && r.components <= 2 {
			found = append(found, fmt.Sprintf("%.200q fails the logins that it applies to: %v", r.text, err))
		} else if r.isDefault() && rules.defaultRealm == "" {
			found = append(found, "DEFAULT matches no principal: set default_realm in /etc/krb5.conf or in "+kerberosConfigKey)
		}
	}
	return found
}

// isAmbiguous reports whether a part of a name could be taken for several parts, or for another name.
func isAmbiguous(part string) bool {
	return part == "" || strings.ContainsAny(part, "/@") || !utf8.ValidString(part) || strings.ContainsFunc(part, unicode.IsControl)
}

func (rules kerberosRules) apply(client kerberos.Principal) (string, error) {
	parts := append([]string{client.Realm}, client.Components...)
	if len(parts) < 2 || len(parts) > 3 || slices.ContainsFunc(parts, isAmbiguous) {
		return "", fmt.Errorf("the principal %.200q is neither NAME@REALM nor NAME/HOST@REALM", client)
	}

	for _, r := range rules.list {
		if r.isDefault() && client.Realm == rules.defaultRealm {
			return client.Components[0], nil
		}

		name, err := r.apply(parts)
		if err != nil {
			return "", fmt.Errorf("the rule %.200q fails for %.200q: %w", r.text, client, err)
		}
		if name != "" {
			return name, nil
		}
	}
	return "", fmt.Errorf("no rule of %s matches %.200q; the default realm is %q", kerberosRulesKey, client, rules.defaultRealm)
}

// apply takes the realm and the components. It returns "" if the rule does not match.
func (r *kerberosRule) apply(parts []string) (string, error) {
	if r.components != len(parts)-1 {
		return "", nil
	}
	name, err := expandFormat(r.format, parts)
	if err != nil || (r.filter != nil && !r.filter.MatchString(name)) {
		return "", err
	}

	if r.substitution != nil {
		if name, err = r.substitution.apply(name); err != nil {
			return "", err
		}
	}
	if isAmbiguous(name) {
		return "", fmt.Errorf("the result %.200q is empty or contains / or @", name)
	}

	switch r.letterCase { // Unlike Java, package strings would turn the dotted capital I into an ASCII i.
	case "L":
		return cases.Lower(language.Und).String(name), nil
	case "U":
		return cases.Upper(language.Und).String(name), nil
	}
	return name, nil
}

// expandFormat replaces each $n with parts[n].
func expandFormat(format string, parts []string) (string, error) {
	pieces := strings.Split(format, "$")
	for i, piece := range pieces[1:] {
		literal := strings.TrimLeft(piece, "0123456789")
		digits := piece[:len(piece)-len(literal)]
		n, err := strconv.Atoi(digits)
		if err != nil || n >= len(parts) {
			return "", fmt.Errorf("$%s is not a component of the principal", digits)
		}
		pieces[i+1] = parts[n] + literal
	}
	return strings.Join(pieces, ""), nil
}

// substitution is Java's replaceFirst or replaceAll.
type substitution struct {
	pattern   *regexp.Regexp
	afterRune *regexp.Regexp // one character, then the pattern; nil for replaceFirst
	template  string
	invalid   error // of the replacement, which Java checks only after a match
}

func newSubstitution(from, to string, global bool) (_ *substitution, err error) {
	var compiled mappingRule
	if err := compiled.compile(from, ""); err != nil {
		return nil, err
	}
	invalid := compiled.compile(from, to)
	s := &substitution{pattern: compiled.pattern, template: compiled.template, invalid: invalid}

	unescaped := escapeSyntax.ReplaceAllString(to, "_")
	for group := s.pattern.NumSubexp() + 1; group <= 9; group++ {
		if strings.Contains(unescaped, "$"+strconv.Itoa(group)) {
			s.invalid = fmt.Errorf("$%d does not refer to a group", group)
		}
	}
	if strings.HasSuffix(unescaped, `\`) {
		s.invalid = errors.New("the replacement ends with a backslash")
	}

	if global {
		s.afterRune, err = regexp.Compile(`^(?s:.)(?:` + from + `)`)
	}
	return s, err
}

func (s *substitution) apply(text string) (string, error) {
	matches := s.pattern.FindAllStringSubmatchIndex(text, -1)
	if len(matches) == 0 {
		return text, nil
	}

	var result []byte
	end := 0
	for i, match := range matches {
		result = append(result, text[end:match[0]]...)
		result = s.pattern.ExpandString(result, s.template, text, match)
		end = match[1]
		if s.afterRune == nil {
			break
		}

		// Go skips an empty match that directly follows a match, and Java replaces it.
		continues := i+1 < len(matches) && matches[i+1][0] == end
		_, size := utf8.DecodeLastRuneInString(text[:end])
		if match[0] < end && !continues && s.afterRune.MatchString(text[end-size:]) {
			result = s.pattern.ExpandString(result, s.template, "", nil)
		}
	}
	return string(result) + text[end:], s.invalid
}
