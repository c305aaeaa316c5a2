package manifest

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// typedInYAML11 matches the plain scalars that are no text in YAML 1.1, as PyYAML reads it.
var typedInYAML11 = regexp.MustCompile(`^(?:` + strings.Join([]string{
	`=|<<|(?i:y|n|yes|no|on|off)`,
	`[-+]?0(?:b[01_]+|x[[:xdigit:]_]+)`,
	`[-+]?\d[\d_]*(?::[0-5]?\d)*(?:\.[\d_]*)?(?:[eE][-+]?\d+)?`,
	`\d{4}-\d\d?-\d\d?(?:[Tt ].*)?`,
}, "|") + `)$`)

// quoteTyped quotes each text that another parser would read as something else. The library quotes only by its own rules.
func quoteTyped(n *yaml.Node) {
	if n.Tag == "!!str" && n.Style == 0 && typedInYAML11.MatchString(n.Value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteTyped(child)
	}
}
