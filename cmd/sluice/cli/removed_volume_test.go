package cli

import (
	"os"
	"strings"
	"testing"
)

// TestRemovedVolumeLogsOneWarning restarts a broker without its data, which the other brokers then copy back.
func TestRemovedVolumeLogsOneWarning(t *testing.T) {
	isolated(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.ok("", "topic", "create", "orders", "-p", "6", "-r", "3")
		c.ok("1\n2\n", "produce", "orders")

		c.stopBroker(3)
		if err := os.RemoveAll(c.dataOf(3)); err != nil {
			t.Fatal(err)
		}
		c.startBroker(3)
		c.ok("", "cluster", "wait", "--healthy")

		log := c.logOf(3)
		if strings.Count(log, "lost its previous data directory") != 1 || strings.Contains(log, "ERROR") {
			t.Errorf("want one warning and no error:\n%s", log)
		}
	})
}
