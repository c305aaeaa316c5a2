package config

import (
	"strings"
	"testing"
)

// TestSkipsWithoutCopies checks which changes of the dead-letter settings need the permission to delete.
func TestSkipsWithoutCopies(t *testing.T) {
	const (
		letters  = DeadLetterTopicKey + "=dlq.jobs "
		copies   = DeadLetterCopyKey + "=true "
		noCopies = DeadLetterCopyKey + "=false "
		header   = "share.delay.header=at "
		deliver  = "share.delay.malformed=deliver "
	)
	settings := func(pairs string) *ShareSettings {
		overrides := make(map[string]string)
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			overrides[key] = value
		}
		return &NewLayers(nil, nil, nil).Group(overrides).Share
	}

	for _, c := range []struct {
		from, to string
		skips    bool
	}{
		{from: "", to: noCopies, skips: true},
		{from: "", to: DeadLetterTopicKey + "=", skips: true},
		{from: letters, to: letters + noCopies, skips: true},
		{from: letters + noCopies, to: letters + noCopies + header, skips: true},
		{from: letters + noCopies + header + deliver, to: letters + noCopies + header, skips: true},
		{from: "", to: letters + header},
		{from: letters, to: letters + copies},
		{from: letters + noCopies, to: letters},
		{from: letters + copies, to: letters + copies + header},
		{from: letters + noCopies, to: letters + noCopies + header + deliver},
		{from: noCopies, to: noCopies + header},
	} {
		if got := settings(c.to).Skips(settings(c.from)); got != c.skips {
			t.Errorf("from %q to %q: skips is %t", c.from, c.to, got)
		}
	}
}
