package memory

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestLagOfManyGroups lists more groups than fit into one request at this memory limit.
func TestLagOfManyGroups(t *testing.T) {
	b, address := startWithHTTP(t, 72)
	b.commit(manyGroups, 1)
	site.Eventually(t, func() error { // A listing omits the lag if the coordinators are slow.
		text, err := site.Get(address, "/api/v1/groups")
		if err != nil {
			return err
		}
		var groups []struct {
			Name string
			Lag  *int64
		}
		if site.Must(t, json.Unmarshal([]byte(text), &groups)); len(groups) != manyGroups {
			t.Fatalf("got %d groups, want %d", len(groups), manyGroups)
		}
		for _, g := range groups {
			if g.Lag == nil {
				return fmt.Errorf("%s has no lag", g.Name)
			}
		}
		return nil
	})
}
