package quorum

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const sharedName = "broker:1"

func at(seed, ip string, c *card) sighting {
	return sighting{seedAddress: seedAddress{seed: seed, ip: netip.MustParseAddr(ip)}, card: c}
}

func TestNamesWithSeveralAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		seeds  []string
		rounds func(own, other, member *card) [][]sighting // of the first seed
		want   string
	}{
		"localhost": {want: "form", rounds: func(own, _, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "::1", nil), at(sharedName, "127.0.0.1", own)}}
		}},
		"both IP versions": {want: "form", rounds: func(own, _, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "fd00::1", own), at(sharedName, "10.0.0.1", own)}}
		}},
		"also on loopback": {want: "form", rounds: func(own, _, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "127.0.1.1", nil), at(sharedName, "10.0.0.1", own)}}
		}},
		"two interfaces": {want: "form", rounds: func(own, _, _ *card) [][]sighting {
			unbound := at(sharedName, "10.1.0.1", nil)
			unbound.local = true
			return [][]sighting{{unbound, at(sharedName, "10.0.0.1", own)}}
		}},
		"a silent address": {want: "10.0.0.2 does not respond", rounds: func(own, _, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "10.0.0.1", own), at(sharedName, "10.0.0.2", nil)}}
		}},
		"a member": {want: "join 10.0.0.2", rounds: func(own, _, member *card) [][]sighting {
			return [][]sighting{{at(sharedName, "10.0.0.1", own), at(sharedName, "10.0.0.2", member), at(sharedName, "10.0.0.3", nil)}}
		}},
		"the name leaves a member": {want: waitForQuorum, rounds: func(own, _, member *card) [][]sighting {
			return [][]sighting{{at(sharedName, "10.0.0.2", member)}, {at(sharedName, "10.0.0.1", own)}}
		}},
		"a load balancer": {want: "different brokers in turn; list each", rounds: func(own, other, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "10.0.0.9", own)}, {at(sharedName, "10.0.0.9", other)}, {at(sharedName, "10.0.0.9", own)}}
		}},
		"a load balancer that begins elsewhere": {want: "different brokers in turn", rounds: func(own, other, _ *card) [][]sighting {
			return [][]sighting{{at(sharedName, "10.0.0.9", other)}, {at(sharedName, "10.0.0.9", own)}}
		}},
		"twins among several seeds": {seeds: []string{"other:1"}, want: "addresses of different brokers; list each",
			rounds: func(own, other, _ *card) [][]sighting {
				return [][]sighting{{at(sharedName, "10.0.0.1", own), at(sharedName, "10.0.0.2", other)}}
			}},
	} {
		seeds := append([]string{sharedName}, c.seeds...)
		f := founding{own: card{Directory: uuid(1), Seeds: seeds, Node: -1}}
		other := card{Directory: uuid(2), Seeds: seeds, Node: -1}
		member := card{Directory: uuid(3), Node: 1, ClusterID: uuid(9), Founders: []Founder{{Directory: uuid(3), Node: 1}}}
		for _, round := range c.rounds(&f.own, &other, &member) {
			f.observe([][]sighting{round})
		}

		v := f.judge()
		got := v.wait
		if v.form != nil {
			got = "form"
		} else if len(v.join) > 0 {
			got = "join " + f.names.at[v.join[0]].ip.String()
		}
		if v.err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q (%v), want %q", name, got, v.err, c.want)
		}
	}
}

// namedBroker is one of the brokers behind sharedName.
type namedBroker struct {
	founding
	ip      netip.Addr
	decided *Membership
	// longest is the most addresses that a lookup has returned, and least the fewest that the next may return.
	longest, least int
	round          []sighting // received, and not yet judged
}

type sharedNameModel struct {
	rng     *rand.Rand
	brokers []*namedBroker // in the order in which the name has got their addresses
	faults  bool
	// rotates means that a lookup returns one address, of any broker.
	rotates bool
}

// ask looks the name up. A stale result lacks the newest addresses. A broker that restarts forgets what it has seen, so its
// later results are at least as new as the earlier ones.
func (m *sharedNameModel) ask(b *namedBroker) {
	count := len(m.brokers)
	if m.faults {
		count = b.least + m.rng.IntN(count-b.least+1)
	}
	b.longest = max(b.longest, count)
	var ips []netip.Addr
	for _, i := range m.rng.Perm(count) {
		ips = append(ips, m.brokers[i].ip)
	}
	if m.rotates {
		ips = ips[:1]
	}

	b.round = []sighting{}
	for _, a := range b.names.addressesOf(sharedName, ips) {
		there := m.brokers[slices.IndexFunc(m.brokers, func(o *namedBroker) bool { return o.ip == a.ip })]
		s := sighting{seedAddress: a, card: new(there.own)}
		if there.decided != nil {
			s.card = new(there.decided.card())
		}
		if m.faults && m.rng.IntN(4) == 0 {
			s.card = nil
		}
		b.round = append(b.round, s)
	}
}

func (m *sharedNameModel) step(t *testing.T, b *namedBroker) {
	switch {
	case b.decided != nil:
	case m.faults && m.rng.IntN(15) == 0:
		b.founding = founding{own: card{Directory: b.own.Directory, Seeds: b.own.Seeds, Node: -1}}
		b.least, b.round = b.longest, nil
	case b.round == nil:
		m.ask(b)
	default:
		b.observe([][]sighting{b.round})
		b.round = nil
		v := b.judge()
		if v.err != nil {
			t.Fatal(v.err)
		}
		if b.decided = v.form; v.form == nil && len(v.join) > 0 {
			seed := b.heard[v.join[0]]
			b.decided = b.membership(seed.ClusterID, seed.Founders)
		}
	}
}

// TestSharedNameHistories starts brokers behind one name, with stale lookups, lost responses and restarts. They must form
// one cluster, at the latest when the faults end.
func TestSharedNameHistories(t *testing.T) {
	for seed := range uint64(3000) {
		m := &sharedNameModel{rng: rand.New(rand.NewPCG(seed, 5)), faults: true}
		for i, directory := range m.rng.Perm(1 + m.rng.IntN(4)) {
			b := &namedBroker{ip: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})}
			b.own = card{Directory: uuid(byte(directory + 1)), Seeds: []string{sharedName}, Node: -1}
			m.brokers = append(m.brokers, b)
		}

		for range m.rng.IntN(80) {
			m.step(t, m.brokers[m.rng.IntN(len(m.brokers))])
		}
		m.faults = false
		for range 10 {
			for _, b := range m.brokers {
				m.step(t, b)
			}
		}

		for _, b := range m.brokers {
			if b.decided == nil {
				t.Fatalf("seed %d: %s still waits: %s", seed, b.ip, b.judge().wait)
			}
			if id, want := b.decided.Identity.ClusterID, m.brokers[0].decided.Identity.ClusterID; id != want {
				t.Fatalf("seed %d: clusters %s and %s", seed, want, id)
			}
		}
	}
}

// TestRotatingNameHistories starts brokers behind a name server that returns one address at a time. A broker that has seen
// another must not bootstrap beside it, and none may wait forever.
func TestRotatingNameHistories(t *testing.T) {
	for seed := range uint64(1000) {
		m := &sharedNameModel{rng: rand.New(rand.NewPCG(seed, 6)), rotates: true}
		for i := range byte(2 + m.rng.IntN(3)) {
			b := &namedBroker{ip: netip.AddrFrom4([4]byte{10, 0, 0, i + 1})}
			b.own = card{Directory: uuid(i + 1), Seeds: []string{sharedName}, Node: -1}
			m.brokers = append(m.brokers, b)
		}

		var seen [][2]*namedBroker
		for range 600 {
			b := m.brokers[m.rng.IntN(len(m.brokers))]
			for _, s := range b.round {
				seen = append(seen, [2]*namedBroker{b, m.brokers[s.ip.As4()[3]-1]})
			}
			if b.decided == nil && b.round != nil && isTwoClusters(b.round) {
				b.round, b.decided = nil, &Membership{Founders: []Founder{{}}} // It exits with an error.
			}
			m.step(t, b)
		}

		founded := func(b *namedBroker) bool { return b.decided.Founders[0].Directory == b.own.Directory }
		for _, pair := range seen {
			if pair[0].decided == nil || pair[1].decided == nil {
				t.Fatalf("seed %d: %s or %s still waits", seed, pair[0].ip, pair[1].ip)
			}
			if pair[0] != pair[1] && founded(pair[0]) && founded(pair[1]) {
				t.Fatalf("seed %d: %s has seen %s, and both have bootstrapped", seed, pair[0].ip, pair[1].ip)
			}
		}
	}
}

// isTwoClusters reports whether members of different clusters have responded, which brokers that never saw each other can found.
func isTwoClusters(round []sighting) bool {
	ids := map[string]bool{"": true}
	for _, s := range round {
		ids[s.card.ClusterID] = true
	}
	return len(ids) > 2
}

// oneLiveAddress is a name whose first address responds. The other drops all packets.
type oneLiveAddress struct {
	Caller
	ips  []netip.Addr
	card card
}

func (o oneLiveAddress) Lookup(context.Context, string) ([]netip.Addr, error) { return o.ips, nil }

func (o oneLiveAddress) CallAt(ctx context.Context, _ string, ip netip.Addr, _ uint16, _ []byte) ([]byte, error) {
	if ip == o.ips[0] {
		return o.card.encode()
	}
	<-ctx.Done()
	return nil, errors.New("no response")
}

func TestRoundWaitsOnlyForAddressesThatMatter(t *testing.T) {
	empty := card{Directory: uuid(1), Node: -1}
	member := card{Directory: uuid(3), Node: 1, ClusterID: uuid(9), Founders: []Founder{{Directory: uuid(3), Node: 1}}}
	for _, c := range []struct {
		dead string
		card card
		want time.Duration
	}{{"fd00::1", empty, spareAddressWait}, {"10.0.0.2", member, spareAddressWait}, {"10.0.0.2", empty, roundTimeout}} {
		synctest.Test(t, func(t *testing.T) {
			names := oneLiveAddress{ips: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr(c.dead)}, card: c.card}
			f := &Founding{o: FoundOptions{Transport: names, Clock: clock.System}}

			began := time.Now()
			f.ask(t.Context(), []string{sharedName})
			if took := time.Since(began); took != c.want {
				t.Errorf("%+v: the round took %v", c, took)
			}
		})
	}
}

// delayedAddresses is a name whose addresses each respond after a time.
type delayedAddresses struct {
	Caller
	delays map[netip.Addr]time.Duration
}

func (d delayedAddresses) Lookup(context.Context, string) ([]netip.Addr, error) {
	return slices.Collect(maps.Keys(d.delays)), nil
}

func (d delayedAddresses) CallAt(ctx context.Context, _ string, ip netip.Addr, _ uint16, _ []byte) ([]byte, error) {
	if err := task.Sleep(ctx, clock.System, d.delays[ip]); err != nil {
		return nil, err
	}
	return card{Directory: uuid(1), Node: -1}.encode()
}

func TestRoundWaitsForDistantBrokerOnBothIPVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := delayedAddresses{delays: map[netip.Addr]time.Duration{
			netip.MustParseAddr("fd00::1"): time.Millisecond, netip.MustParseAddr("10.0.0.1"): 2 * time.Millisecond,
			netip.MustParseAddr("fd00::2"): 2 * spareAddressWait, netip.MustParseAddr("10.0.0.2"): 2 * spareAddressWait,
		}}
		f := &Founding{o: FoundOptions{Transport: names, Clock: clock.System}}

		for _, s := range f.ask(t.Context(), []string{sharedName})[0] {
			if s.card == nil {
				t.Errorf("%s: %v", s.ip, s.err)
			}
		}
	})
}
