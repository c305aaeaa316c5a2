//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestMirrorNamesWhatAnUpgradeHoldsBack follows a mirror that release 0.2 created through an upgrade.
func TestMirrorNamesWhatAnUpgradeHoldsBack(t *testing.T) {
	t.Parallel()
	source := site.Start(t, 1, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
	source.Sluice("topic create jobs -p 1")
	source.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
	source.Sluice("config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs")
	source.Sluice("produce jobs", "rejected")
	source.Sluice("consume jobs --share -g workers -n 1 --ack reject")
	source.Await("", "consume dlq.jobs -n 1")
	f := startRelease(t, 2, 1)
	f.Sluice("mirror create m --from " + source.Servers())

	f.upgradeStopped(false)
	f.Await("dlq.jobs", "config get group workers")
	f.Await(`dlq.jobs +0 +1 +1 +0 +copying`, "mirror status m")
	f.Expect(4, `gaps prevent the promotion \(topic-ids:dlq.jobs\)`, "mirror promote m --yes")
	f.Expect(1, "requires feature level 6", "mirror alter m --groups=false")
	f.Sluice("cluster upgrade")
	f.Sluice("mirror promote m --yes")
	f.Sluice("redrive dlq.jobs")
	f.Expect(0, "^1:rejected", "consume jobs --share -g workers -n 1 -q -f %o:%v")
}
