//go:build synctests

package combination

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
)

// spare is a copy of a cell's cluster: a standby or a bucket.
type spare interface {
	// ends returns how far each partition is copied.
	ends(*cell) map[partition]int64
	// awaitSettings waits until the settings and positions are copied.
	awaitSettings(*cell)
	// stall keeps some brokers from passing anything on.
	stall(*cell, ...*cluster.Broker)
	// takeOver replaces the lost cluster, and returns the ends that the command has printed.
	takeOver(*cell) map[partition]int64
}

func (c *cell) ends(s *site.Site, list offsetLister) (ends map[partition]int64) {
	c.Must(within(func() (err error) { ends, err = c.list(s, list); return err }))
	return ends
}

// awaitRecords waits until the copy has every record. From then on, the loss of the cluster excuses none of them.
func (c *cell) awaitRecords() {
	if c.spare == nil {
		return
	}
	starts, ends := c.ends(c.Site, (*kadm.Client).ListStartOffsets), c.ends(c.Site, (*kadm.Client).ListEndOffsets)
	err := within(func() error {
		c.copied = c.spare.ends(c)
		for p, end := range ends {
			if c.copied[p] < end && starts[p] < end {
				starts = c.ends(c.Site, (*kadm.Client).ListStartOffsets)
				return fmt.Errorf("%s ends at %d, and its copy at %d", p, end, c.copied[p])
			}
		}
		return nil
	})
	c.insist("the copy", err)
	for _, j := range c.jobs.jobs {
		if err == nil && !j.uploaded {
			j.uploaded = true
			j.note("copied")
		}
	}
}

// awaitCopy audits, so that the ledger knows the dead letters, and waits until the copy is complete.
func (c *cell) awaitCopy() {
	if c.auditReplicas(); c.spare != nil {
		c.awaitRecords()
		c.spare.awaitSettings(c)
	}
}

// loseClusterLater first lets a stalled copy pass on what it may not. A standby waits for several timeouts in each round.
func (c *cell) loseClusterLater() {
	if c.where == mirrored {
		time.Sleep(30 * time.Second)
	}
	c.loseCluster()
}

// leaveOnlyVictim stops the other brokers for a while. A standby can then ask only the victim, which has missed the last
// settings, and must not return to the earlier ones.
func (c *cell) leaveOnlyVictim() {
	m, ok := c.spare.(mirror)
	if !ok {
		return
	}
	hasLastSettings := func() error {
		_, err := m.Match(0, `retention\.ms=-1`, "topic describe plain")
		return err
	}
	c.insist("the copy of the settings", within(hasLastSettings))
	others := slices.DeleteFunc(slices.Clone(c.Brokers), func(b *cluster.Broker) bool { return b == c.victim })
	for _, b := range others {
		b.Kill()
	}
	time.Sleep(30 * time.Second)
	if err := hasLastSettings(); err != nil {
		c.report(violation{altered, fmt.Sprint("the standby has returned to outdated settings: ", err)})
	}
	cluster.StartAll(c.T, others)
}

// loseCluster kills all brokers and continues on the copy, whose settings may be old.
func (c *cell) loseCluster() {
	c.isDegraded = true // Reassignments may be in progress.
	c.auditReplicas()
	c.crash()
	c.advice = slices.DeleteFunc(c.advice, func(a advice) bool { return a.site == c.Site })
	c.runAdvice() // The rest is about the mirror, which its promotion ends.
	ends := c.spare.takeOver(c)
	c.log("the copy has taken over, and ends at %v", ends)
	if c.acceptedLoss {
		for _, j := range c.jobs.jobs {
			j.uploaded = false
		}
	}
	for p, end := range c.copied {
		if ends[p] < end && !c.acceptedLoss {
			c.report(violation{missing, fmt.Sprintf("in %s the copy had reached offset %d, but takes over at %d without a refusal", p, end, ends[p])})
		}
	}
	c.jobs.lose("the copy took over", true, func(at place) bool { return at.marker >= ends[at.partition] })
	c.ledger, c.spare, c.mayLackSettings = c.ledger.below(ends), nil, true
	clear(c.desk.latest)
	c.resetReaders()
	c.endTransactions()
}

// mirror is a standby with one broker.
type mirror struct{ *site.Site }

func newMirror(c *cell, flags ...string) mirror {
	m := mirror{site.StartWithRegistry(c.T, 1, c.brokerSettings...)}
	m.Sluice("mirror create standby --from " + c.Servers() + " " + strings.Join(flags, " "))
	return m
}

func (m mirror) ends(c *cell) map[partition]int64 {
	return c.ends(m.Site, (*kadm.Client).ListEndOffsets)
}

func (m mirror) awaitSettings(c *cell) {
	c.insist("the mirror", within(func() error { return m.Try("mirror promote standby --dry-run").Err() }))
}

func (m mirror) stall(_ *cell, brokers ...*cluster.Broker) { bubble.Cut(m.Brokers[0], brokers...) }

func (m mirror) takeOver(c *cell) map[partition]int64 {
	c.Site = m.Site
	status, ends := site.JSON[mirrors.Status](m.Site, "mirror promote standby --force --yes"), map[partition]int64{}
	for _, p := range status.Partitions {
		ends[partition{p.Topic, p.Partition}] = p.End
	}
	return ends
}

// backup is the bucket, which one new broker restores.
type backup struct {
	// spoil, if set, takes objects away after the cluster is lost, and returns the function that puts them back.
	spoil func() (putBack func())
}

func (*backup) ends(c *cell) map[partition]int64 {
	ends := c.ends(c.Site, (*kadm.Client).ListLatestRemoteOffsets)
	for p := range ends {
		ends[p]++
	}
	return ends
}

func (*backup) awaitSettings(c *cell) {
	time.Sleep(time.Second)
	c.AwaitBackup(func(restore.Partition) error { return nil })
}

func (*backup) stall(_ *cell, brokers ...*cluster.Broker) { bubble.StallUploads(brokers...) }

// takeOver follows the advice of a restore that refuses. If that does not help, it puts the objects back.
func (b *backup) takeOver(c *cell) map[partition]int64 {
	const line = "cluster restore --yes -o json"
	putBack := func() {}
	if b.spoil != nil {
		putBack = b.spoil()
	}
	c.Site = site.StartWithRegistry(c.T, 1, c.brokerSettings...)
	r := c.Try(line)
	for _, advised := range retries(line, r.Stderr) {
		if r.Status != 0 {
			c.log("the restore refuses: %s; advice: sluice %s", strings.TrimSpace(r.Stderr), advised)
			r = c.Try(advised)
			c.acceptedLoss = r.Status == 0 && b.spoil != nil
		}
	}
	if r.Status != 0 && b.spoil != nil {
		c.log("the restore refuses: %s; putting the objects back", strings.TrimSpace(r.Stderr))
		putBack()
		r = c.Try(line)
	}
	var report restore.Report
	c.Must(errors.Join(r.Err(), json.Unmarshal([]byte(r.Stdout), &report)))
	return restoredEnds(report)
}

func restoredEnds(report restore.Report) map[partition]int64 {
	ends := map[partition]int64{}
	for _, p := range report.Partitions {
		ends[partition{p.Topic, p.Partition}] = p.End
	}
	return ends
}

// loseObjects makes the bucket look like an interrupted copy of itself: the folder of each subject's first partition is
// absent, or as it was when the fault began. A drill must notice that for each subject alone, and the restore for all.
func (c *cell) loseObjects() (end func()) {
	var spoilers []func() (putBack func())
	for i, s := range c.subjects {
		dir := c.store.Path(bucket.Partition{Topic: [16]byte(c.layout(c.Site, s.name)[s.name].ID)}.Prefix())
		rewind := func() { c.Must(os.RemoveAll(dir)) }
		if c.turn("objects", i, 2) == 0 {
			rewind = c.BackUp(dir)
		}
		spoilers = append(spoilers, func() func() { putBack := c.BackUp(dir); rewind(); return putBack })
	}
	return func() {
		c.awaitReplicas()
		c.awaitCopy()
		for i, spoil := range spoilers {
			putBack := spoil()
			c.drill(partition{c.subjects[i].name, 0})
			putBack()
		}
		c.spare = &backup{func() func() {
			var undo []func()
			for _, spoil := range spoilers {
				undo = append(undo, spoil())
			}
			return func() {
				for _, putBack := range undo {
					putBack()
				}
			}
		}}
		c.loseCluster()
	}
}

// drill requires that a dry run on the running cluster refuses, or would restore all uploaded records that a partition has.
func (c *cell) drill(p partition) {
	var plan restore.Report
	r := c.Try("cluster restore --dry-run -o json")
	if r.Status == 4 {
		return
	}
	c.Must(errors.Join(r.Err(), json.Unmarshal([]byte(r.Stdout), &plan)))
	if end := restoredEnds(plan)[p]; end < c.copied[p] && c.ends(c.Site, (*kadm.Client).ListStartOffsets)[p] < c.copied[p] {
		c.report(violation{missing, fmt.Sprintf("in %s a dry run succeeds with the end %d, although %d was uploaded", p, end, c.copied[p])})
	}
}
