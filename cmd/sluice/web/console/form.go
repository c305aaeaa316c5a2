package console

import (
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
)

type form struct {
	ID, URL, Submit, Cancel string
	Back                    string // names the button that returns from a preview to its form
	Style                   style
	Fields                  []field
}

// toolbar is a form whose values are in the URL. Without Submit it applies as the user types.
type toolbar struct {
	URL, Submit  string
	Fields, More []field
	Expanded     bool
	// Actions send the fields to other pages, as they are typed.
	Actions []link
}

type fieldType string

const (
	checkbox fieldType = "checkbox"
	hidden   fieldType = "hidden"
	numeric  fieldType = "number"
	password fieldType = "password"
	search   fieldType = "search"
	textarea fieldType = "textarea"
)

type field struct {
	Doc markdown // shown like Help

	Name, Label, Value   string
	Example, Help        string
	Type                 fieldType
	Choices              []choice
	When                 string // name=value of another field, without which this one is hidden
	Beside               bool   // shares the line of the previous field
	Unlabelled           bool   // only screen readers get the label
	Autocomplete         string
	Required, Mono, Wide bool
}

type choice struct{ Value, Text string }

func choices(values ...string) []choice {
	all := make([]choice, len(values))
	for i, v := range values {
		all[i] = choice{v, v}
	}
	return all
}

// fill replaces the defaults of fields with what the user has sent, except passwords.
func (r *request) fill(fields []field) []field {
	for i, f := range fields {
		if f.Type != password && (r.posted() || r.http.Form.Has(f.Name)) {
			fields[i].Value = r.get(f.Name)
		}
	}
	return fields
}

func (r *request) toolbar(submit string, fields []field, more ...field) *toolbar {
	return &toolbar{
		URL: r.http.URL.EscapedPath(), Submit: submit, Fields: r.fill(fields), More: r.fill(more),
		Expanded: slices.ContainsFunc(more, func(f field) bool { return r.has(f.Name) }),
	}
}

func (r *request) searchBox(label string, others ...field) *toolbar {
	return r.toolbar("", append([]field{{Name: "q", Label: label, Example: label, Type: search, Wide: true, Unlabelled: true}}, others...))
}

// sortField offers the name, which is the default, and other orders.
func sortField(orders ...string) field {
	f := field{Name: "sort", Label: "Order", Unlabelled: true, Choices: []choice{{"", "Sort by name"}}}
	for _, order := range orders {
		f.Choices = append(f.Choices, choice{order, "Sort by " + order})
	}
	return f
}

// multiline returns the text of a textarea, in which browsers send every line break as CRLF.
func (r *request) multiline(name string) string { return strings.ReplaceAll(r.get(name), "\r\n", "\n") }

// lines returns the lines of a textarea that are not empty.
func (r *request) lines(name string) []string {
	return strings.FieldsFunc(r.multiline(name), func(c rune) bool { return c == '\n' })
}

// duration returns the duration in a field, or nil if the field is empty. An error calls the field by its label.
func (r *request) duration(name, label string) (*time.Duration, error) {
	if strings.TrimSpace(r.get(name)) == "" {
		return nil, nil
	}
	d, err := input.Duration(label, r.get(name))
	return &d, err
}

// rate returns the bytes per second in a field, or 0 if the field is empty.
func (r *request) rate(name string) (int64, error) {
	if strings.TrimSpace(r.get(name)) == "" {
		return 0, nil
	}
	if err := input.RequireUnit(name, r.get(name), "50MB/s"); err != nil {
		return 0, err
	}
	return input.Rate(name, r.get(name))
}

type pair struct{ Name, Value string }

// pairs parses a textarea that has one name=value on each line.
func (r *request) pairs(name string) (all []pair, err error) {
	for i, line := range strings.Split(r.multiline(name), "\n") {
		if key, value, ok := strings.Cut(line, "="); ok && key != "" {
			all = append(all, pair{key, value})
		} else if strings.TrimSpace(line) != "" {
			return nil, invalid("line %d of the %s must have the form name=value", i+1, name)
		}
	}
	return all, nil
}
