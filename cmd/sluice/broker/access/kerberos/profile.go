package kerberos

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// maxNesting bounds the braces of a krb5.conf.
const maxNesting = 16

// relation is a line "name = value" of a krb5.conf, or an include directive, which has no section.
type relation struct {
	section     string
	group       string // the names of the enclosing braces
	name, value string
}

// parseProfile reads the syntax of krb5.conf. Errors quote nothing, because the file may be a misplaced secret.
func parseProfile(data []byte) ([]relation, error) {
	text, err := textfile.Read(bytes.NewReader(data), maxFileBytes)
	if err != nil {
		return nil, err
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\t", " ").Replace(text)

	var p profileParser
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(" "+line, " #")
		line, _, _ = strings.Cut(line, " ;")
		if !p.line(strings.TrimSpace(line)) {
			return nil, fmt.Errorf("line %d: expected [section], name = value, or a matching brace", i+1)
		}
	}
	return p.relations, nil
}

type profileParser struct {
	relations []relation
	section   string
	groups    []string
	lastName  string // names the group if its brace is on the next line
}

func (p *profileParser) line(line string) (ok bool) {
	switch directive, path, _ := strings.Cut(line, " "); {
	case line == "":
		return true
	case directive == "include" || directive == "includedir":
		p.relations = append(p.relations, relation{name: directive, value: strings.TrimSpace(path)})
		return true
	case line[0] == '[':
		name, _, closed := strings.Cut(line[1:], "]")
		p.section = strings.ToLower(strings.TrimSpace(name))
		return closed && len(p.groups) == 0
	case p.section == "": // Text before the first section is a comment.
		return true
	case line[0] == '{':
		p.groups = append(p.groups, p.lastName)
		return len(p.groups) <= maxNesting && p.line(strings.TrimSpace(line[1:]))
	case line[0] == '}' && len(p.groups) > 0:
		p.groups = p.groups[:len(p.groups)-1]
		return true
	}

	name, value, ok := strings.Cut(line, "=")
	p.lastName = strings.Trim(strings.TrimSpace(name), `"*`)
	value = strings.TrimSpace(value)
	if strings.HasPrefix(value, "{") {
		return p.line(value)
	}

	p.relations = append(p.relations, relation{
		section: p.section, group: strings.Join(p.groups, "/"), name: strings.ToLower(p.lastName), value: strings.Trim(value, `"'`),
	})
	return ok
}
