package schemas

import (
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// ReadText reads a schema file. Each line ends in LF, so that a schema is the same whichever editor saved it.
func ReadText(r io.Reader) (string, error) {
	text, err := textfile.Read(r, textfile.MaxBytes)
	if err == nil && (text == "" || !utf8.ValidString(text)) {
		return "", errors.New("the file is empty or not UTF-8 text")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), err
}
