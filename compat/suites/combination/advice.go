package combination

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	clauseEnd    = regexp.MustCompile(`; |\. |\n`)
	commandText  = regexp.MustCompile("sluice ([a-z][^\"`,;:()]*)")
	advisedFlag  = regexp.MustCompile(`\b(?:add|pass|use|with) (--[a-z][a-z-]*)`)
	advisedSeek  = regexp.MustCompile(`seek .*\bpast\b`)
	namedOffset  = regexp.MustCompile(`offsets? (?:\d+ to )?(\d+)`)
	argumentWord = regexp.MustCompile(`^(-.*|.*=.*|[0-9][0-9,]*|[A-Z]+)$`)
)

// complaint is a problem that health lists, or the message of a failed command.
type complaint struct {
	text       string
	group      string
	partitions []string // as in "jobs/0", or whole topics
	stands     bool     // the fault is over, and the product still says it
}

// commands returns the command lines that a complaint advises. A command ends at the first word that is neither an option
// nor one of the names. A seek is also advised in prose. Advice under a condition is followed only if the complaint stands.
func (c complaint) commands(names []string, isCommand func(string) bool) (lines []string) {
	for _, clause := range clauseEnd.Split(c.text, -1) {
		if strings.HasPrefix(clause, "if ") && !c.stands {
			continue
		}
		for _, rest := range strings.Split(clause, "sluice ")[1:] {
			match := commandText.FindStringSubmatch("sluice " + rest)
			if match == nil {
				continue
			}
			words, n := strings.Fields(strings.TrimSuffix(match[1], ".")), 1
			if len(words) > 1 && isCommand(words[0]+" "+words[1]) {
				n++
			}
			for n < len(words) && (argumentWord.MatchString(words[n]) || slices.Contains(names, words[n])) {
				n++
			}
			lines = append(lines, c.fill(strings.Join(words[:n], " "))...)
		}
		if at := namedOffset.FindStringSubmatch(c.text); at != nil && c.group != "" && advisedSeek.MatchString(clause) {
			offset, _ := strconv.ParseInt(at[1], 10, 64) // It has only digits.
			lines = append(lines, c.fill(fmt.Sprint("group seek GROUP --topic TOPIC:PARTITION --to ", offset+1))...)
		}
	}
	return lines
}

// fill replaces the placeholders of a command, once for each partition.
func (c complaint) fill(line string) (lines []string) {
	line = strings.ReplaceAll(line, "GROUP", c.group)
	if !strings.Contains(line, "TOPIC") {
		return []string{line}
	}
	for _, p := range c.partitions {
		topic, number, _ := strings.Cut(p, "/")
		lines = append(lines, strings.NewReplacer("TOPIC", topic, "PARTITION", number).Replace(line))
	}
	return lines
}

// retries returns a failed command with each option that its message advises.
func retries(line, message string) (lines []string) {
	for _, match := range advisedFlag.FindAllStringSubmatch(message, -1) {
		if !slices.Contains(strings.Fields(line), match[1]) {
			lines = append(lines, line+" "+match[1])
		}
	}
	return lines
}
