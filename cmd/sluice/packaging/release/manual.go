package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
)

const zshCompletion = "share/zsh/site-functions/_sluice"

// sharedFiles returns the files that are the same on all platforms. It runs the native binary to generate them.
func sharedFiles(s source, native build) (tree, error) {
	files, err := manPages(native, nil)
	if err != nil {
		return nil, err
	}
	for shell, name := range map[string]string{
		"bash": "share/bash-completion/completions/sluice",
		"fish": "share/fish/vendor_completions.d/sluice.fish",
		"zsh":  zshCompletion,
	} {
		script, err := native.run("completion", shell)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: name, data: script})
	}
	monitoring, err := readTree(s.asset("chart/monitoring"))
	return append(files, monitoring.under("share/sluice")...), err
}

// run runs the binary with an empty environment, because help texts show defaults from variables.
func (b build) run(args ...string) ([]byte, error) {
	cmd := exec.Command(b.binary, args...)
	cmd.Env = []string{}
	return output(cmd)
}

// manPages converts the help of a command and of all its subcommands.
func manPages(b build, command []string) (tree, error) {
	help, err := b.run(append([]string{"help"}, command...)...)
	if err != nil {
		return nil, err
	}
	name := strings.Join(append([]string{"sluice"}, command...), "-")
	body, subcommands := manBody(name, string(help))
	page := fmt.Appendf(nil, ".TH %s 1 %s Sluice\n.nh\n.ad l\n%s", strings.ToUpper(name), b.time.Format(time.DateOnly), body)
	pages := tree{{name: "share/man/man1/" + name + ".1.gz", data: compressDocument(page)}}
	for _, sub := range subcommands {
		more, err := manPages(b, append(slices.Clone(command), sub))
		if err != nil {
			return nil, err
		}
		pages = append(pages, more...)
	}
	return pages, nil
}

var helpHeading = regexp.MustCompile(`^(Examples|Usage|Commands|Flags|\w+ flags):$`)

// manBody converts a help text to man(7) sections, and returns the subcommands that it lists.
func manBody(name, help string) (body string, subcommands []string) {
	summary, rest, _ := strings.Cut(help, "\n")
	sections := map[string]string{"NAME": roff(name+" - "+summary) + "\n"}
	if name != "sluice" {
		sections["SEE ALSO"] = ".BR sluice (1)\n"
	}
	heading := ""
	for line := range strings.SplitSeq(strings.TrimSpace(rest), "\n") {
		text := strings.TrimSpace(line)
		switch {
		case helpHeading.MatchString(line):
			if heading = strings.TrimSuffix(line, ":"); strings.HasSuffix(heading, " flags") {
				sections["OPTIONS"] += ".SS " + heading + "\n"
			}
		case heading == "":
			sections["DESCRIPTION"] += roff(line) + "\n"
		case text == "":
		case heading == "Usage":
			sections["SYNOPSIS"] += roff(text) + "\n"
		case heading == "Examples":
			sections["EXAMPLES"] += ".nf\n" + roff(strings.TrimPrefix(line, "  ")) + "\n.fi\n"
		case heading == "Commands":
			sub, description, _ := strings.Cut(text, " ")
			subcommands = append(subcommands, sub)
			sections["COMMANDS"] += manItem(name+"-"+sub+"(1)", description)
		default:
			flag, description, _ := strings.Cut(text, "  ")
			sections["OPTIONS"] += manItem(flag, description)
		}
	}
	for _, title := range []string{"NAME", "SYNOPSIS", "DESCRIPTION", "COMMANDS", "OPTIONS", "EXAMPLES", "SEE ALSO"} {
		if text := sections[title]; text != "" {
			body += ".SH " + title + "\n" + text
		}
	}
	return body, subcommands
}

func manItem(term, description string) string {
	return ".TP\n\\fB" + roff(term) + "\\fR\n" + roff(strings.TrimSpace(description)) + "\n"
}

var roffEscapes = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '~': `\(ti`, '^': `\(ha`}

// roff escapes a line so that it is displayed literally and can be pasted into a shell.
func roff(line string) string {
	var b strings.Builder
	if strings.HasPrefix(line, ".") {
		b.WriteString(`\&`)
	}
	for _, r := range line {
		switch {
		case roffEscapes[r] != "":
			b.WriteString(roffEscapes[r])
		case r > unicode.MaxASCII:
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
