package cli

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

var (
	// secretPayload matches the dumped value of a metadata record that can hold secrets.
	secretPayload = regexp.MustCompile(`"\{\\"type\\":\\"(?:SCRAM_SEED|USER_SCRAM_CREDENTIAL|BROKER_CONFIG|MIRROR)_RECORD\\".*"`)
	stringMember  = regexp.MustCompile(`"((?:[^"\\]|\\.)*)":"(?:[^"\\]|\\.)*"`)
)

// redactor removes secrets from the lines of a log dump, which people attach to bug reports.
type redactor struct {
	out     io.Writer
	partial []byte // the start of the next line
}

// Write passes on each line once it is complete.
func (r *redactor) Write(p []byte) (int, error) {
	end := bytes.LastIndexByte(p, '\n') + 1
	if end > 0 {
		r.partial = append(r.partial, p[:end]...)
		if _, err := r.out.Write(secretPayload.ReplaceAllFunc(r.partial, redactPayload)); err != nil {
			return 0, err
		}
		r.partial = r.partial[:0]
	}
	r.partial = append(r.partial, p[end:]...)
	return len(p), nil
}

// redactPayload hides every string that is not known to be public, as DescribeConfigs does.
func redactPayload(quoted []byte) []byte {
	record, err := strconv.Unquote(string(quoted))
	if err != nil {
		return quoted
	}
	return strconv.AppendQuote(nil, stringMember.ReplaceAllStringFunc(record, func(member string) string {
		name, _, _ := strings.Cut(member[1:], `":"`)
		if key, ok := config.BrokerKey(name); ok && !key.Sensitive() || slices.Contains([]string{"type", "name", "brokerId"}, name) {
			return member
		}
		return `"` + name + `":"[hidden]"`
	}))
}
