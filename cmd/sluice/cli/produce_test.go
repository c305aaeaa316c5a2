package cli

import "testing"

func TestProduce(t *testing.T) {
	isolated(t, func(t *testing.T) { start(t).script("produce") })
}
