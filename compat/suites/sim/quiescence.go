package sim

import "github.com/sluicelog/sluice/replica/engine"

// quiescence fails if a replica's Raft group has work that no tick will continue.
func (c *checker) quiescence(b *Broker, p *Part, replica *engine.Partition) {
	if b.crashed != nil { // Its last round may be unfinished.
		return
	}
	if err := replica.CheckQuiescence(); err != nil {
		c.w.fail("quiet", "%s on %v: %v", p.tp, b, err)
	}
}
