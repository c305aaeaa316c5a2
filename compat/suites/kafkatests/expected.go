package main

import (
	"fmt"
	"slices"
	"strings"
)

// A category is a column of the report.
type category string

const (
	pass       category = "passed"
	unexpected category = "unexpected"

	// These are the kinds of entry that expected.txt describes.
	excluded     category = "excluded"
	different    category = "different"
	timing       category = "timing"
	unreplicated category = "unreplicated"
	disabled     category = "disabled"
)

var entryKinds = []category{excluded, different, timing, unreplicated, disabled}

// expectations has the kind of each entry of expected.txt, by the name of a test or of a whole method.
type expectations map[string]category

func parseExpected(text string) (expectations, error) {
	expected := expectations{}
	var current category

	for _, line := range contentLines(text) {
		name, isTest := strings.CutPrefix(line, "  ")
		if !isTest {
			kind, reason, _ := strings.Cut(line, ": ")
			current = category(kind)
			if !slices.Contains(entryKinds, current) || reason == "" {
				return nil, fmt.Errorf("expected.txt: %q is not a kind and a reason", line)
			}
			continue
		}
		if current == "" || expected[name] != "" {
			return nil, fmt.Errorf("expected.txt: %s is repeated or has no reason", name)
		}
		expected[name] = current
	}
	return expected, nil
}

// checkNames rejects entries for tests that do not exist.
func (e expectations) checkNames(catalog []method) error {
	known := map[string]bool{}
	for _, m := range catalog {
		known[m.name()] = true
	}

	for name := range e {
		if !known[methodOf(name)] {
			return fmt.Errorf("expected.txt: there is no test %s", name)
		}
	}
	return nil
}

// lookup returns the kind of the test's entry, or "" if none applies to the target.
func (e expectations) lookup(test string, on target) category {
	kind, ok := e[test]
	if !ok {
		kind = e[methodOf(test)]
	}

	onlyOnSluice := kind == excluded || kind == different
	if (onlyOnSluice && on.Kafka) || (kind == unreplicated && !on.Replicated) {
		return ""
	}
	return kind
}

// classify decides whether a test's outcome is expected. No entry excuses a crash, or a test that reaches its time limit.
func (e expectations) classify(r result, on target) category {
	kind := e.lookup(r.test, on)

	switch {
	case r.outcome == passed:
		return pass
	case r.outcome == skipped && kind == disabled:
		return disabled
	case r.outcome == failed && kind != "" && kind != disabled:
		return kind
	default:
		return unexpected
	}
}
