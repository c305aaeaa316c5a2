package cli

import "testing"

func TestMessage(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("message") })
}
