//go:build synctests

package combination

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestErasure erases a key during each fault that needs no subject. Whenever a check passes, no file may have a value.
func TestErasure(t *testing.T) {
	t.Parallel()
	for i, o := range outages {
		if !slices.Contains([]string{"kill", "pause", "cut", "full", "disks", "starts-behind", "jumps-ahead"}, o.name) {
			continue
		}
		where := []placement{inBucket, alone}[i%2]
		t.Run(fmt.Sprint(where, "/", o.name), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { startCell(t, 1, where, o, "sluice.remote.storage.enable.default=true").erase() })
		})
	}
}

func (c *cell) erase() {
	const secret, command = "Zq7xK2vN9pW4", "topic erase people ada "
	c.do("topic create people -p 2 -r 3 -c cleanup.policy=compact -c max.compaction.lag.ms=3000")
	c.Healthy()
	for _, partition := range []string{"0", "1"} {
		c.Sluice("produce people -K: -z none -p "+partition, "ada:"+secret, "bob:"+strings.Repeat("stays", 200))
	}
	time.Sleep(5 * time.Second)
	if len(c.filesWith(secret)) < 2*len(c.Brokers) {
		c.T.Fatalf("only %v have a value", c.filesWith(secret))
	}
	check := func(flags string) error {
		err := c.Try(command + flags).Err()
		if left := c.filesWith(secret); err == nil && len(left) > 0 {
			c.T.Fatalf("%s passes, but values are in %v", flags, left)
		}
		return err
	}
	end := c.outage.strike(c)
	c.Must(c.operate(command + "--yes"))
	time.Sleep(horizon)
	c.log("during the fault: %v", check("--check --timeout=5s"))
	end()
	c.Eventually(func() error { return check("--check --wait --timeout=100s") })
	c.Expect(0, "stays", "get people bob")
}

// filesWith returns the files of the brokers and the bucket that contain a text.
func (c *cell) filesWith(text string) (names []string) {
	var roots []string
	for _, b := range c.Brokers {
		roots = append(roots, b.DataDir(), b.WALDir())
	}
	if c.store != nil {
		roots = append(roots, c.store.Path(""))
	}
	for _, root := range roots {
		c.Must(filepath.WalkDir(root, func(name string, _ fs.DirEntry, _ error) error {
			if content, _ := os.ReadFile(name); bytes.Contains(content, []byte(text)) { // A file may go meanwhile.
				names = append(names, name)
			}
			return nil
		}))
	}
	return names
}
