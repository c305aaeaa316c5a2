package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// The forms of output.
const (
	formTable = "table"
	formWide  = "wide"
	formJSON  = "json"
	formLines = "jsonl"
	formYAML  = "yaml"
	formName  = "name"
)

var forms = []string{formTable, formWide, formJSON, formLines, formYAML, formName}

// isTable reports whether a form is meant for people rather than programs.
func isTable(form string) bool { return form == formTable || form == formWide }

// outputFlag gives a command its -o. Verbs that change things print data only when it is asked for:
// their default is "".
func outputFlag(cmd *cobra.Command, form *string, otherwise string) {
	*form = otherwise
	cmd.Flags().VarP(&formValue{form}, "output", "o", "output format: "+strings.Join(forms, ", "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(forms,
		cobra.ShellCompDirectiveNoFileComp)) // fails only for an unknown flag
}

type formValue struct{ form *string }

func (v *formValue) String() string { return *v.form }
func (v *formValue) Type() string   { return "format" }

// Set implements pflag.Value.
func (v *formValue) Set(s string) error {
	if !slices.Contains(forms, s) {
		return fmt.Errorf("%q is not one of %s", s, strings.Join(forms, ", "))
	}
	*v.form = s
	return nil
}

// column is one column of a table of T.
type column[T any] struct {
	head string
	cell func(T) string
	wide bool // shown with -o wide alone
}

// listing says how items are shown; JSON and YAML follow from the fields' tags.
type listing[T any] struct {
	columns []column[T]
	name    func(T) string
	// names replaces name for an item that has several names.
	names func(T) []string
	// untruncated keeps long cells complete, for tables of diagnostics.
	untruncated bool
	// single shows one object instead of a list of one.
	single bool
	// text replaces the table.
	text func(w io.Writer, wide bool, items []T)
}

// show prints items to stdout in one of the forms.
func show[T any](e *env, form string, l listing[T], items []T) error {
	var b bytes.Buffer
	var err error
	switch form {
	case "":
	case formName:
		for _, it := range items {
			fmt.Fprintln(&b, l.nameLines(it))
		}
	case formJSON:
		err = writeJSON(&b, l.value(items), "  ")
	case formLines:
		for _, it := range items {
			if err = writeJSON(&b, it, ""); err != nil {
				break
			}
		}
	case formYAML:
		err = writeYAML(&b, l.value(items))
	default:
		if l.text != nil {
			l.text(&b, form == formWide, items)
			break
		}
		l.table(e, &b, form == formWide, items)
	}
	if err != nil {
		return err
	}
	_, err = e.stdout.Write(b.Bytes())
	return err
}

// nameLines returns the output of -o name for one item.
func (l listing[T]) nameLines(item T) string {
	if l.names == nil {
		return quoteLine(l.name(item))
	}
	return strings.Join(quoteAll(l.names(item), quoteLine), "\n")
}

func (l listing[T]) value(items []T) any {
	if l.single && len(items) == 1 {
		return items[0]
	}
	if items == nil {
		return []T{} // an empty list, not null
	}
	return items
}

func (l listing[T]) table(e *env, w io.Writer, wide bool, items []T) {
	var head []string
	var cells []func(T) string
	for _, c := range l.columns {
		if !c.wide || wide {
			head, cells = append(head, c.head), append(cells, c.cell)
		}
	}
	rows := make([][]string, len(items))
	for i, it := range items {
		for _, cell := range cells {
			rows[i] = append(rows[i], cell(it))
		}
	}
	quote := quoteCell
	if l.untruncated {
		quote = quoteText
	}
	writeQuotedTable(w, head, rows, e.colorful(e.stdout), quote)
}

// writeJSON writes v with int64 as numbers and without HTML's escapes.
func writeJSON(w io.Writer, v any, indent string) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(wording.EscapeJSON(b.Bytes()))
	return err
}

// colorful tells whether w is shown to somebody who likes colour.
func (e *env) colorful(w any) bool {
	switch e.color {
	case "always":
		return true
	case "never":
		return false
	}
	return isTerminal(w) && e.getenv("NO_COLOR") == "" && e.getenv("TERM") != "dumb"
}

// isTerminal tells whether somebody looks at a stream, or types into it.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// unheard tells whether a stream is a pipe or terminal at whose other end nobody reads any more.
func unheard(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return false
	}
	gone := false
	err = conn.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd)}}
		n, err := unix.Poll(p, 0)
		gone = err == nil && n > 0 && p[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
	})
	return err == nil && gone
}

// say talks to the user, on stderr, unless told to be quiet.
func (e *env) say(format string, args ...any) {
	if !e.quiet {
		writeTo(e.stderr, format+"\n", args...)
	}
}

// warn reports input that may not mean what the user intended. -q does not hide it.
func (e *env) warn(format string, args ...any) { writeTo(e.stderr, "warning: "+format+"\n", args...) }

// writeTo is Fprintf for human-readable output. It trusts the format and quotes any unprintable argument.
func writeTo(w io.Writer, format string, args ...any) {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	quoted := make([]any, len(args))
	for i, arg := range args {
		quoted[i] = quotedArg{arg}
	}
	_, _ = fmt.Fprintf(w, format, quoted...) // a closed terminal must not stop a broker
}
