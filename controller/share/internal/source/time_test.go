package source

import (
	"testing"
	"time"
)

const nineOClock = 4070941200000 // 2099-01-01T09:00:00Z

// validTimes maps a text to its distance from nineOClock.
var validTimes = map[string]int64{
	"4070941200000": 0, " 4070941200000\n": 0, "4070941200000.0": 0, "4070941200000.25": 1, "4.0709412E12": 0, "4.0709412e+12": 0,
	"4070941200": 0, "4070941200.25": 250, "4070941200.123456": 124, "4.0709412e9": 0,
	"4070941200000000": 0, "4070941200000001": 1, "4070941200000000000": 0, "0": -nineOClock, "-1": -nineOClock - 1,
	"2099-01-01T09:00:00Z": 0, "2099-01-01t09:00:00z": 0, "2099-01-01T08:59:60Z": 0, "2099-01-01T09:00Z": 0,
	"2099-01-01T09:00:00.0000001Z": 1, "2099-01-01T09:00:00,5+0000": 500, "20990101T090000Z": 0,
	"2099-01-01 09:00:00+00:00": 0, "2099-01-01 03:30:00.250000-05:30": 250, "2099-01-01 11:00:00+02": 0,
	"2099-01-01T10:00+01:00[Europe/Paris]": 0, "2099-01-01T09:00Z[UTC]": 0, "2099-01-01T09:19:32+00:19:32": 0,
	"2099-01-01 09:00:00 UTC": 0, "2099-01-01 10:00:00 +0100": 0, "2099-01-01 10:00:00.5 +0100 CET m=+0.000012": 500,
	"2099-01-01 06:00:00 -0300 -03": 0, "Thu, 01 Jan 2099 09:00:00 GMT": 0, "Thu, 1 Jan 2099 04:00:00 -0500": 0,
	"Thu Jan 01 2099 10:00:00 GMT+0100 (Central European Standard Time)": 0,
	"Thu Jan 01 09:00:00 UTC 2099":                                       0, "Thu Jan  1 09:00:00 UTC 2099": 0, "Sun Feb 01 09:00:00 GMT 2099": 31 * 86_400_000,
}

var malformedTimes = []string{
	"", "tomorrow", "NaN", "Inf", "0x10", "1_000", "2099-01-01", "2099-01-01T09:00:00", "2099-01-01 09:00:00.5", "20990101T0900",
	"1", "0.5", "3600", "86400000", "20990101", "209901010900",
	"2099-01-01 09:00:00 CST", "Thu Jan 01 09:00:00 IST 2099", "Thu, 01 Jan 2099 09:00:00", "2099-01-01T09:00[Europe/Paris]",
	"2099-02-30 09:00Z", "2099-13-01 09:00Z", "2099-01-01 24:00Z", "2099-01-01 09:60Z", "2099-01-01 09:00:61Z",
	"2099-01-01 09:00+2400", "01 Foo 2099 09:00 GMT", "2099-01-01 09:00:00 UTC +0100", "2099-01-01 09:00:00 GMT+1",
}

func TestParseTime(t *testing.T) {
	for text, want := range validTimes {
		if got, ok := parseTime([]byte(text)); !ok || got != nineOClock+want {
			t.Errorf("%q: %+d ms (valid: %t), want %+d", text, got-nineOClock, ok, want)
		}
	}
	for _, text := range malformedTimes {
		if got, ok := parseTime([]byte(text)); ok {
			t.Errorf("%q was accepted as %d", text, got)
		}
	}
	for _, text := range []string{"99999999999", "20990101090000", "253402300799000", "9223372036854775807", "99999999999999999999", "1e999"} {
		if got, ok := parseTime([]byte(text)); !ok || got < nineOClock {
			t.Errorf("the distant time %s is %d (valid: %t)", text, got, ok)
		}
	}
}

// FuzzParseTime parses any text, and checks that a time survives each common layout unless that lacks the zone.
func FuzzParseTime(f *testing.F) {
	for text, after := range validTimes {
		f.Add(text, uint64(nineOClock+after), int16(after-330))
	}
	for _, text := range malformedTimes {
		f.Add(text, uint64(0), int16(0))
	}
	f.Fuzz(func(t *testing.T, text string, millis uint64, zoneMinutes int16) {
		if got, ok := parseTime([]byte(text)); !ok && got != 0 {
			t.Errorf("%q is malformed, but due at %d", text, got)
		}
		at := time.UnixMilli(int64(millis % (1 << 44))).In(time.FixedZone("", int(zoneMinutes)%(18*60)*60))
		for layout, unit := range map[string]time.Duration{
			time.RFC3339Nano: time.Millisecond, time.RFC1123Z: time.Second, time.RubyDate: time.Second,
			"2006-01-02 15:04:05.000000-07:00": time.Millisecond, "2006-01-02 15:04:05.999 -0700 MST": time.Millisecond,
			"2006-01-02T15:04Z0700": time.Minute, "Mon Jan 02 2006 15:04:05 GMT-0700": time.Second,
		} {
			if got, ok := parseTime([]byte(at.Format(layout))); !ok || got != at.Truncate(unit).UnixMilli() {
				t.Errorf("%q is %d (valid: %t)", at.Format(layout), got, ok)
			}
		}
		for _, layout := range []string{time.DateTime, time.ANSIC, "2006-01-02T15:04:05.000"} {
			if _, ok := parseTime([]byte(at.Format(layout))); ok {
				t.Errorf("%q has no zone, but was accepted", at.Format(layout))
			}
		}
	})
}
