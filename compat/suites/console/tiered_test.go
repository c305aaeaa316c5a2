package console

import (
	"regexp"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

var undoCommand = regexp.MustCompile(`sluice (topic restore t .*--as t-restored)`)

// TestPurgeTieredTopic purges records that only the bucket has, and follows the page's advice to get them back.
func TestPurgeTieredTopic(t *testing.T) {
	t.Parallel()
	c, s := startSingle(t, append(site.NewStore(t).Settings(),
		"sluice.remote.delete.delay.ms=3600000", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")...)
	c.Sluice("topic create t -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
	c.Sluice("produce t", "first", "second", "third")
	c.Poll("the eviction", func() bool { return len(c.Files(1, "t-0/00000000000000000000.log")) == 0 })
	c.AwaitBackup(func(restore.Partition) error { return nil })

	b := newBrowser(t, s.base)
	b.open("/topics/t")
	b.sees("first", "third")
	b.press("Purge")
	b.sees("3 records", "To get the uploaded records back")
	b.lacks("permanently")
	b.inspect("purge-tiered")
	c.Sluice("produce t", "after the preview")
	b.fill("typed=t")
	b.press("Purge topic")
	b.sees("Deleted", "after the preview")
	b.lacks("third")

	advice := undoCommand.FindStringSubmatch(b.eval("document.body.innerText"))
	if advice == nil {
		t.Fatalf("the page has no command that restores the records: %s", b.eval("document.body.innerText"))
	}
	c.Sluice(advice[1] + " --yes")
	s.await("/topics/t-restored", "first", "third")
}
