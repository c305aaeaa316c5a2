package quorum

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/transport"
)

// spareAddressWait is how long a round waits for an address that it can do without. net.Dialer gives IPv6 the same time.
const spareAddressWait = 300 * time.Millisecond

// nameCaller is a Caller that can reach each address of a name.
type nameCaller interface {
	Lookup(ctx context.Context, addr string) ([]netip.Addr, error)
	CallAt(ctx context.Context, addr string, ip netip.Addr, method uint16, body []byte) ([]byte, error)
}

var _ nameCaller = (*transport.TCP)(nil)

// call is a request with a bound, which excludes the lookup of the name.
func (f *Founding) call(ctx context.Context, d time.Duration, to seedAddress, method uint16, body []byte) ([]byte, error) {
	ctx, cancel := network.WithTimeout(ctx, f.o.Clock, d)
	defer cancel()

	if names, ok := f.o.Transport.(nameCaller); ok && to.ip.IsValid() {
		return names.CallAt(ctx, to.seed, to.ip, method, body)
	}
	return f.o.Transport.CallAddr(ctx, to.seed, method, body)
}

// ask requests the cards at all addresses of the seeds in parallel. It returns a list for each seed.
func (f *Founding) ask(ctx context.Context, seeds []string) [][]sighting {
	round := make([][]sighting, len(seeds))
	var spare spareCalls
	task.Parallel(ctx, len(seeds), func(i int) {
		addresses, err := f.resolve(ctx, seeds[i])
		if len(addresses) == 0 {
			round[i] = []sighting{{seedAddress: seedAddress{seed: seeds[i]}, err: err}}
			return
		}

		round[i] = make([]sighting, len(addresses))
		task.Parallel(ctx, len(addresses), func(j int) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if len(addresses) > 1 {
				spare.add(addresses[j], func() {
					f.o.Clock.AfterFunc(spareAddressWait, func() { spare.cancelIfSpare(addresses[j], cancel) })
				})
			}
			round[i][j] = f.askAt(ctx, addresses[j])
			spare.ended(round[i][j])
		})
	})

	f.stall.record(round)
	return round
}

// resolve returns the addresses at which to ask a seed. There may be some despite an error.
func (f *Founding) resolve(ctx context.Context, seed string) (addresses []seedAddress, err error) {
	var ips []netip.Addr
	if names, ok := f.o.Transport.(nameCaller); ok {
		ips, err = names.Lookup(ctx, seed)
	}
	if len(ips) == 0 && err == nil {
		return []seedAddress{{seed: seed}}, nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.machine.names.addressesOf(seed, ips), err
}

// addressesOf adds the companions to the result of a lookup, and with them this broker's own addresses.
func (n *seedNames) addressesOf(seed string, ips []netip.Addr) (addresses []seedAddress) {
	for _, ip := range ips {
		addresses = append(addresses, seedAddress{seed: seed, ip: ip})
	}
	if len(n.companions) == 0 {
		return addresses
	}

	for _, a := range slices.Concat(n.companions, n.ledHere) {
		if a.seed == seed && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

func (f *Founding) askAt(ctx context.Context, at seedAddress) sighting {
	out, err := f.call(ctx, roundTimeout, at, MethodFound, nil)
	if err != nil {
		return sighting{seedAddress: at, err: err, local: at.ip.IsValid() && f.o.IsLocal != nil && f.o.IsLocal(at.ip)}
	}

	c, err := decodeCard(out)
	if err != nil {
		f.o.Logger.Warn("failed to decode a seed's discovery response; check that it runs a compatible release", "seed", at.seed, "error", err)
		return sighting{seedAddress: at}
	}
	return sighting{seedAddress: at, card: &c}
}

// spareCalls shortens the requests to a name with several addresses once a round can do without them, so that a dead
// address does not cost roundTimeout. That is so if a member has responded, or the same name at another kind of address.
type spareCalls struct {
	mu        sync.Mutex
	pending   []spareCall
	responses []sighting
}

type spareCall struct {
	at      seedAddress
	shorten func()
}

func (s *spareCalls) add(at seedAddress, shorten func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = append(s.pending, spareCall{at: at, shorten: shorten})
	s.shortenLocked()
}

func (s *spareCalls) ended(result sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = slices.DeleteFunc(s.pending, func(c spareCall) bool { return c.at == result.seedAddress })
	if result.card != nil {
		s.responses = append(s.responses, result)
		s.shortenLocked()
	}
}

func (s *spareCalls) shortenLocked() {
	s.pending = slices.DeleteFunc(s.pending, func(c spareCall) bool {
		spare := s.isSpareLocked(c.at)
		if spare {
			c.shorten()
		}
		return spare
	})
}

// cancelIfSpare ends a shortened request, unless its kind of address has responded in the meantime.
func (s *spareCalls) cancelIfSpare(at seedAddress, cancel func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isSpareLocked(at) {
		cancel()
	}
}

func (s *spareCalls) isSpareLocked(at seedAddress) bool {
	return slices.ContainsFunc(s.responses, func(r sighting) bool {
		return r.card.ClusterID != "" || (r.seed == at.seed && !r.sameKind(at) && !s.respondsLike(at))
	})
}

// respondsLike reports whether the name has responded at this kind of address, which therefore works.
func (s *spareCalls) respondsLike(at seedAddress) bool {
	return slices.ContainsFunc(s.responses, func(r sighting) bool { return r.seed == at.seed && r.sameKind(at) })
}
