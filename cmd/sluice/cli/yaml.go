package cli

import (
	"io"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/manifest"
)

// noncharacters escapes the two code points that JSON allows in a string, and YAML does not.
var noncharacters = strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`)

// writeYAML writes what JSON would, with the same names in the same order.
func writeYAML(w io.Writer, v any) error {
	var flow strings.Builder
	if err := writeJSON(&flow, v, ""); err != nil {
		return err
	}

	var root yaml.Node
	if err := yaml.Unmarshal([]byte(noncharacters.Replace(flow.String())), &root); err != nil {
		return err
	}

	useBlockStyle(&root)
	return manifest.WriteYAML(w, &root)
}

// useBlockStyle removes JSON's brackets, and the quotes of each string that needs none.
func useBlockStyle(n *yaml.Node) {
	var alone yaml.Node
	if n.Style != yaml.DoubleQuotedStyle || (alone.Encode(n.Value) == nil && alone.Style == 0 && alone.Tag == n.Tag) {
		n.Style = 0
	}
	for _, child := range n.Content {
		useBlockStyle(child)
	}
}
