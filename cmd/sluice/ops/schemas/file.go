package schemas

import (
	"errors"
	"strings"
	"unicode/utf8"
)

// FileText ends each line of a schema file in LF, so that a schema is the same whichever editor saved it.
func FileText(text string) (string, error) {
	if text == "" || !utf8.ValidString(text) {
		return "", errors.New("the file is empty or not UTF-8 text")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), nil
}
