package cli

import (
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// timeFlags are the flags that take a time, by command.
var timeFlags = map[string][]string{
	"sluice cluster restore": {"backup"},
	"sluice consume":         {"offset"},
	"sluice get":             {"from", "to"},
	"sluice group seek":      {"to"},
	"sluice queue replay":    {"since"},
	"sluice topic restore":   {"backup"},
	"sluice topic trim":      {"to"},
	"sluice view test":       {"offset"},
}

// explainZones makes each command in timeFlags say how it reads a time without a zone, in its help and when it runs.
func (e *env) explainZones(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		e.explainZones(child)
	}
	names := timeFlags[cmd.CommandPath()]
	if names == nil {
		return
	}

	cmd.Long = strings.TrimSpace(cmd.Long + "\nA date or time without a zone is UTC.")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range names {
			value := cmd.Flag(name).Value
			if list, ok := value.(pflag.SliceValue); ok {
				e.noteZone(list.GetSlice()...)
			} else {
				e.noteZone(value.String())
			}
		}
		return run(cmd, args)
	}
}

// noteZone says how times without a zone are read, unless the local zone is UTC at that time.
func (e *env) noteZone(texts ...string) {
	zone := e.localZone()
	for _, text := range texts {
		for _, read := range offsets.WithoutZone(text) {
			if _, offset := read.In(zone).Zone(); offset == 0 {
				continue
			}
			local := time.Date(read.Year(), read.Month(), read.Day(), read.Hour(), read.Minute(), read.Second(), read.Nanosecond(), zone)
			e.say("note: a time without a zone is read as UTC, here %s; for local time, write %s",
				read.Format(time.RFC3339Nano), local.Format(time.RFC3339Nano))
		}
	}
}

// localZone also understands a POSIX rule in TZ, such as CST-8, which package time takes for UTC.
func (e *env) localZone() *time.Location {
	zone := e.now().Location()
	rule := e.getenv("TZ")
	if zone.String() != "UTC" || rule == "" {
		return zone
	}

	// Package time evaluates such a rule only as the footer of a zone file (RFC 8536). This file has an empty block of
	// version 1, and then one zone, UTC, which applies if the rule is invalid.
	header := "TZif2" + strings.Repeat("\x00", 15+4*4)
	file := header + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" +
		header + "\x00\x00\x00\x01" + "\x00\x00\x00\x04" + "\x00\x00\x00\x00\x00\x00" + "UTC\x00" + "\n" + rule + "\n"
	if ruled, err := time.LoadLocationFromTZData(rule, []byte(file)); err == nil {
		return ruled
	}
	return zone
}

// timestampLiteral matches the first text that a filter compares with the timestamp.
var timestampLiteral = regexp.MustCompile(`(?i)\btimestamp\s*(?:[<>=!]+|(?:not\s+)?between)\s*'([^']*)'`)

// noteFilterZone is noteZone for the dates in a filter.
func (e *env) noteFilterZone(filter string) {
	for _, match := range timestampLiteral.FindAllStringSubmatch(filter, -1) {
		e.noteZone(match[1])
	}
}
