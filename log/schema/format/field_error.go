package format

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// FieldError reports the field in which a payload does not match its schema.
type FieldError struct {
	// Path has the form $.customer.tags[2]. It is $ for the whole value.
	Path   string
	Reason string
	// Undecided is true if the payload may match, because the schema has a pattern that cannot be evaluated.
	Undecided bool
}

// Error returns the path and the reason.
func (e *FieldError) Error() string {
	if e.Path == "$" {
		return e.Reason
	}
	return "field " + e.Path + ": " + e.Reason
}

func fieldErrorf(format string, args ...any) *FieldError {
	return &FieldError{Path: "$", Reason: fmt.Sprintf(format, args...)}
}

// in prepends a member's name to the path, as the error returns through the enclosing value.
func (e *FieldError) in(name string) *FieldError { return e.under(pathStep(name)) }

// at prepends an array index to the path.
func (e *FieldError) at(index int) *FieldError { return e.under("[" + strconv.Itoa(index) + "]") }

func (e *FieldError) under(step string) *FieldError {
	const maxPathBytes, elided = 300, "$.."
	switch {
	case len(e.Path) < maxPathBytes:
		e.Path = "$" + step + e.Path[1:]
	case !strings.HasPrefix(e.Path, elided):
		e.Path = elided + strings.TrimPrefix(e.Path[1:], ".")
	}
	return e
}

// orNil avoids an error interface that holds a nil pointer.
func (e *FieldError) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

// pathStep quotes a name unless it is a short word, because map keys come from the payload.
func pathStep(name string) string {
	special := func(r rune) bool { return r != '_' && r != '-' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	if name == "" || len(name) > 100 || strings.ContainsFunc(name, special) {
		return fmt.Sprintf("[%.100q]", name)
	}
	return "." + name
}

func tooDeep() *FieldError {
	return fieldErrorf("the value has more than %d levels of nesting", MaxDepth)
}
