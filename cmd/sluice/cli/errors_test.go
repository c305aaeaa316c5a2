package cli

import "testing"

func TestErrors(t *testing.T) {
	isolated(t, func(t *testing.T) { offline(t).script("errors") })
}
