package share

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SlotsTag is a tagged field of ShareFetch: the number of jobs that the member runs in parallel, as a uint32.
// share.member.max.record.locks applies to each of them.
const SlotsTag uint32 = 0x51E9

// memberLimit is share.member.max.record.locks for one fetch.
type memberLimit struct {
	locks, requested int  // no limit unless locks is positive
	reached          bool // at the last poll
}

func (s *Service) limitOf(req *kmsg.ShareFetchRequest) memberLimit {
	l := memberLimit{locks: s.settings(*req.GroupID).MaxMemberLocks, requested: int(req.MaxRecords)}
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == SlotsTag && len(value) == 4 {
			l.locks *= max(1, int(binary.BigEndian.Uint32(value)))
		}
	})
	return l
}

// limitDemand lowers the demand of a fetch by the records that its member holds on this broker.
func (x *exchange) limitDemand() {
	if x.limit.locks <= 0 {
		return
	}
	free := x.limit.locks
	for _, p := range x.s.partitions.ofGroup(x.group) {
		p.mu.Lock()
		if p.window != nil {
			free -= p.window.HeldBy(x.member)
		}
		p.mu.Unlock()
	}
	x.demand.Records, x.demand.WholeBatches, x.limit.reached = max(0, min(x.limit.requested, free)), false, free <= 0
}
