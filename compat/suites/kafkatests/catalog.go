package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// brokerSuite is the suite whose tests choose their own brokers and replicas.
const brokerSuite = "broker"

// A section is a heading of classes.txt. A JVM runs the classes of only one.
type section struct {
	Suite   string
	Version string
}

type class struct {
	section
	Class string
}

// nameOf returns the name of one of the class's methods or tests, as patterns and expected.txt have it.
func (c class) nameOf(test string) string {
	return strings.TrimPrefix(c.Class, "org.apache.kafka.") + "#" + test
}

// A method is one test, or several if it has parameters. Those are named method[1], method[2] and so on.
type method struct {
	class
	Method string
}

func (m method) name() string {
	return m.nameOf(m.Method)
}

// methodOf returns the name of the method to which a test belongs.
func methodOf(test string) string {
	name, _, _ := strings.Cut(test, "[")
	return name
}

// contentLines returns the lines of a list that are neither empty nor comments.
func contentLines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
		line = strings.TrimSpace(line)
		return line == "" || line[0] == '#'
	})
}

func parseClasses(text string) ([]class, error) {
	heading := regexp.MustCompile(`^\[(\w+) ([\d.]+)]$`)
	var classes []class
	var current section
	seen := map[string]bool{}

	for _, line := range contentLines(text) {
		if match := heading.FindStringSubmatch(line); match != nil {
			current = section{Suite: match[1], Version: match[2]}
			continue
		}
		if current.Suite == "" || seen[line] {
			return nil, fmt.Errorf("classes.txt: %s is repeated or has no heading", line)
		}
		seen[line] = true
		classes = append(classes, class{section: current, Class: line})
	}
	return classes, nil
}

// selectMethods returns the methods that the options ask for. Every pattern must match one.
func selectMethods(catalog []method, o options) ([]method, error) {
	if o.Replicated {
		catalog = slices.DeleteFunc(slices.Clone(catalog), func(m method) bool { return m.Suite == brokerSuite })
	}

	patterns := slices.Clone(o.patterns)
	if o.short {
		for _, name := range contentLines(shortList) {
			patterns = append(patterns, "^"+regexp.QuoteMeta(name)+"(#|$)")
		}
	}
	if len(patterns) == 0 {
		patterns = []string{""}
	}

	selected := map[method]bool{}
	for _, pattern := range patterns {
		compiled, err := regexp.Compile(pattern)
		if err != nil {
			return nil, err
		}
		found := false
		for _, m := range catalog {
			if compiled.MatchString(m.name()) {
				selected[m] = true
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("no test matches %q", pattern)
		}
	}
	return slices.DeleteFunc(slices.Clone(catalog), func(m method) bool { return !selected[m] }), nil
}
