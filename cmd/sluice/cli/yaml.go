package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
)

// Only a word that is no keyword goes without quotes. The library quotes by its own parser's rules, but other parsers
// read more strings as numbers or times, such as a long hexadecimal id.
var (
	yamlWord    = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_./+-]*$`)
	yamlKeyword = regexp.MustCompile(`(?i)^(true|false|null|yes|no|on|off|y|n)$`)
)

// writeYAML writes what JSON would, with the same names in the same order.
func writeYAML(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}

	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	root, err := yamlNode(tokens)
	if err != nil {
		return err
	}
	return manifest.WriteYAML(w, root)
}

// yamlNode converts the next JSON value. A YAML parser cannot do that, because it rejects JSON's surrogate pairs.
func yamlNode(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	node := &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}
	switch v := token.(type) {
	case nil:
		node.Value = "null"
	case string:
		if !yamlWord.MatchString(v) || yamlKeyword.MatchString(v) {
			node.Style = yaml.DoubleQuotedStyle
		}
	case json.Delim:
		node = &yaml.Node{Kind: yaml.SequenceNode}
		if v == '{' {
			node.Kind = yaml.MappingNode
		}

		for tokens.More() {
			child, err := yamlNode(tokens)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err = tokens.Token()
	}
	return node, err
}
