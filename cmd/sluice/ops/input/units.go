package input

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// unixDigits is the length of the shortest number that is taken for a Unix time, in September 2001.
const unixDigits = 10

// Duration reads a duration such as 45s or 1d12h. Only 0 needs no unit.
func Duration(parameter, text string) (time.Duration, error) {
	d, err := units.ParseDuration(strings.TrimSpace(text))
	return d, malformed(parameter, text, err)
}

// Rate reads bytes per second, such as 50MB/s. A bare number is in bytes.
func Rate(parameter, text string) (int64, error) {
	n, err := wording.ParseRate(strings.TrimSpace(text))
	return n, malformed(parameter, text, err)
}

// Time reads a time as milliseconds since 1970. A duration such as 2h counts back from now. A short number is
// rejected, because it is a duration that lacks its unit more often than a time in 1970.
func Time(parameter, text string, now time.Time) (int64, error) {
	when := strings.TrimPrefix(strings.TrimSpace(text), "@")
	ms, ok := ask.ParseTime(when, now)
	lacksUnit := len(when) < unixDigits && strings.Trim(when, "+-0123456789") == ""
	if !ok || lacksUnit {
		return 0, ops.Errorf(ops.Invalid,
			"invalid %s %.80q: expected a duration such as 2h or a time such as 2026-01-01T09:00:00Z", parameter, text)
	}
	return ms, nil
}

// RequireUnit rejects a positive number that has no unit. Only forms call it: scripts and files rely on Kafka's units.
func RequireUnit(parameter, text, example string) error {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || n <= 0 || n >= math.MaxInt64 { // The largest number means no limit.
		return nil
	}
	return ops.Errorf(ops.Invalid, "the value %.40s of %s needs a unit, as in %s", strings.TrimSpace(text), parameter, example)
}

func malformed(parameter, text string, err error) error {
	if err == nil {
		return nil
	}
	return ops.Errorf(ops.Invalid, "invalid %s %.80q: %w", parameter, text, err)
}
