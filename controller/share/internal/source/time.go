package source

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/units"
)

const maxTimeLength = 128

const (
	clockPattern = `(?P<hour>\d\d):?(?P<minute>\d\d)(?::?(?P<second>\d\d)(?:[.,](?P<fraction>\d+))?)?`
	// Zone names other than UTC and GMT are ambiguous, so they count only as a remark after an offset.
	offsetPattern = `(?P<sign>[+-])(?P<zoneHour>\d\d)(?::?(?P<zoneMinute>\d\d)(?::?(?P<zoneSecond>\d\d))?)?`
	zonePattern   = `(?:Z|UTC?|GMT|(?:UTC|GMT)?` + offsetPattern + `(?: [A-Z]{1,6}| [+-]\d+)?)`
	remarkPattern = `(?:(?:\[[^\[\]]+\])+| \([^()]+\)| M=[+-][\d.]+)?`
	weekPattern   = `(?:(?:MON|TUE|WED|THU|FRI|SAT|SUN),? )?`
	months        = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC"
)

var (
	decimalTime = regexp.MustCompile(`^[+-]?\d+(?:\.\d*)?(?:E[+-]?\d+)?$`)
	// timeFormats match text in upper case.
	timeFormats = sync.OnceValue(func() []*regexp.Regexp {
		return []*regexp.Regexp{
			// ISO 8601 and its relatives in Python, Java, Go, Ruby and SQL.
			regexp.MustCompile(`^(?P<year>\d{4})-?(?P<month>\d\d)-?(?P<day>\d\d)[T ]` + clockPattern + ` ?` + zonePattern + remarkPattern + `$`),
			// HTTP and email.
			regexp.MustCompile(`^` + weekPattern + `(?P<day>\d\d?) (?P<name>[A-Z]{3}) (?P<year>\d{4}) ` + clockPattern + ` ` + zonePattern + remarkPattern + `$`),
			// JavaScript's Date.toString.
			regexp.MustCompile(`^` + weekPattern + `(?P<name>[A-Z]{3}) (?P<day>\d\d?) (?P<year>\d{4}) ` + clockPattern + ` ` + zonePattern + remarkPattern + `$`),
			// date(1) and java.util.Date.
			regexp.MustCompile(`^` + weekPattern + `(?P<name>[A-Z]{3})  ?(?P<day>\d\d?) ` + clockPattern + ` ` + zonePattern + ` (?P<year>\d{4})$`),
		}
	})
)

// parseTime parses a Unix time, or a date and time with a zone. It rounds up to a whole millisecond.
func parseTime(value []byte) (millis int64, ok bool) {
	if len(value) > maxTimeLength {
		return 0, false
	}
	text := strings.ToUpper(strings.TrimSpace(string(value)))
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return unixMillis(float64(n))
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return roundUp(t), true
	}
	if decimalTime.MatchString(text) {
		n, _ := strconv.ParseFloat(text, 64) // The syntax is valid, and a number out of range becomes infinite.
		return unixMillis(n)
	}
	for _, format := range timeFormats() {
		if match := format.FindStringSubmatch(text); match != nil {
			return timeFields{format, match}.millis()
		}
	}
	return 0, false
}

// unixMillis converts a Unix time, whose size gives its unit: the dates from 1989 to 5138 have different numbers in seconds,
// milliseconds, microseconds and nanoseconds. A smaller positive number is ambiguous, because it can be a duration such as
// 3600, or a date such as 20300101 or 203001010900. Zero and below are due in any unit.
func unixMillis(n float64) (millis int64, ok bool) {
	const firstSecond, lastSecond, bound = 6e8, 1e11, 1 << 62
	switch {
	case n <= 0:
	case n < firstSecond:
		return 0, false
	case n < lastSecond:
		n *= 1e3
	case n < firstSecond*1e3:
		return 0, false
	case n >= firstSecond*1e9:
		n /= 1e6
	case n >= firstSecond*1e6:
		n /= 1e3
	}
	return int64(min(max(math.Ceil(n), -bound), bound)), true
}

func roundUp(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }

// timeFields is a match of one of the timeFormats.
type timeFields struct {
	format *regexp.Regexp
	match  []string
}

func (f timeFields) text(name string) string {
	if i := f.format.SubexpIndex(name); i >= 0 {
		return f.match[i]
	}
	return ""
}

// number returns 0 for an absent field.
func (f timeFields) number(name string) int {
	n, _ := strconv.Atoi(f.text(name))
	return n
}

func (f timeFields) millis() (int64, bool) {
	month, day := time.Month(f.number("month")), f.number("day")
	if name := f.text("name"); name != "" {
		month = time.Month((strings.Index(months, name) + 4) / 4) // 0 for an unknown name
	}
	t := time.Date(f.number("year"), month, day, f.number("hour"), f.number("minute"), 0, 0, time.UTC)
	if t.Month() != month || t.Day() != day || f.number("hour") > 23 || f.number("minute") > 59 || f.number("second") > 60 ||
		f.number("zoneHour") > 23 || f.number("zoneMinute") > 59 || f.number("zoneSecond") > 59 {
		return 0, false
	}
	offset := f.number("zoneHour")*3600 + f.number("zoneMinute")*60 + f.number("zoneSecond")
	if f.text("sign") == "-" {
		offset = -offset
	}
	nanos, _ := strconv.Atoi((f.text("fraction") + "000000000")[:9])
	return roundUp(t.Add(units.Duration(f.number("second")-offset, time.Second) + time.Duration(nanos))), true
}
