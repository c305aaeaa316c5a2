package quorum

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// seedAddress is one address of a seed or a contact. ip is zero unless the host is a name that was looked up.
type seedAddress struct {
	seed string
	ip   netip.Addr
}

func (a seedAddress) String() string {
	if !a.ip.IsValid() {
		return a.seed
	}
	return fmt.Sprintf("%s at %s", a.seed, a.ip)
}

// sameKind is false for the addresses that one host commonly has: IPv4 and IPv6, or loopback and another.
func (a seedAddress) sameKind(b seedAddress) bool {
	return a.ip.Is4() == b.ip.Is4() && a.ip.IsLoopback() == b.ip.IsLoopback()
}

// sighting is the result of a request for the card at one address.
type sighting struct {
	seedAddress
	card  *card // nil if there was no response
	err   error
	local bool // the address belongs to this machine
}

// seedNames is the part of founding that knows that a name can lead to several brokers (Q20). It is pure.
//
// The brokers behind a sole seed choose one founder: the first in the order of byPrecedence. It needs the promise of all
// that it has seen, and each broker keeps asking those even if the name no longer has their addresses. So two brokers never
// both bootstrap if one of them has seen the other, also if each lookup returns only one address.
type seedNames struct {
	// The following describe the last round.
	at     map[string]seedAddress // by the keys of founding.heard
	more   []string               // the keys of the second and further brokers behind a name
	own    string                 // the first seed that leads to this broker
	shared bool                   // the sole seed leads to this broker and to others
	silent []seedAddress          // of the sole seed, where another broker may be

	companions []seedAddress // where the sole seed has led to another broker that may bootstrap
	ledHere    []seedAddress
	balanced   string // an address that has led both to this broker and to another
	sawMember  bool
}

func byPrecedence(a, b sighting) int {
	return cmp.Or(
		cmp.Compare(first(a.card.Controller), first(b.card.Controller)),
		cmp.Compare(a.card.Directory, b.card.Directory),
		cmp.Compare(first(a.card.ClusterID != ""), first(b.card.ClusterID != "")),
	)
}

// observe takes the results of a round, one list for each seed and contact. In heard, the first broker behind a name has
// that name as its key.
func (f *founding) observe(round [][]sighting) {
	n := &f.names
	f.heard, n.at = make(map[string]card), make(map[string]seedAddress)
	n.more, n.silent = nil, nil
	n.own, n.shared = "", false

	for _, all := range round {
		brokers := slices.DeleteFunc(slices.Clone(all), func(s sighting) bool { return s.card == nil })
		for _, s := range brokers {
			f.remember(s)
		}
		if len(brokers) > 0 && slices.Equal(f.own.Seeds, []string{brokers[0].seed}) {
			n.observeSoleSeed(all, brokers, f.own.Directory)
		}

		slices.SortStableFunc(brokers, byPrecedence)
		for i, s := range slices.CompactFunc(brokers, func(a, b sighting) bool { return a.card.Directory == b.card.Directory }) {
			key := s.seed
			if i > 0 {
				key = s.seedAddress.String()
				n.more = append(n.more, key)
			}
			f.heard[key], n.at[key] = *s.card, s.seedAddress
		}
	}
}

// remember keeps what a response proves beyond its round.
func (f *founding) remember(s sighting) {
	n := &f.names
	n.sawMember = n.sawMember || s.card.ClusterID != ""

	mine, wasMine := s.card.Directory == f.own.Directory, slices.Contains(n.ledHere, s.seedAddress)
	if mine && n.own == "" && slices.Contains(f.own.Seeds, s.seed) {
		n.own = s.seed
	}
	if mine && !wasMine {
		n.ledHere = append(n.ledHere, s.seedAddress)
	}
	if (!mine && wasMine) || (mine && slices.Contains(n.companions, s.seedAddress)) {
		n.balanced = s.seedAddress.String()
	}
}

func (n *seedNames) observeSoleSeed(all, responded []sighting, directory string) {
	isOther := func(s sighting) bool { return s.card.Directory != directory }
	n.shared = n.own != "" && slices.ContainsFunc(responded, isOther)

	for _, s := range all {
		companion := slices.Contains(n.companions, s.seedAddress)
		switch {
		case s.card == nil:
			alike := slices.ContainsFunc(responded, func(r sighting) bool { return r.sameKind(s.seedAddress) })
			if (companion && n.own != "") || (alike && !s.local) {
				n.silent = append(n.silent, s.seedAddress)
			}
		case (n.shared || s.card.ClusterID == "") && isOther(s) && !companion && len(n.companions) < maxSeeds:
			n.companions = append(n.companions, s.seedAddress)
		}
	}
}

const listEachBroker = "list each initial broker under a name or address of its own in sluice.seeds or controller.quorum.voters"

// doubt returns the reason why a new cluster could be a second one, or "".
func (n *seedNames) doubt(seeds []string) string {
	switch {
	case n.balanced != "":
		return fmt.Sprintf("seed %s leads to different brokers in turn; %s", n.balanced, listEachBroker)
	case len(n.more) > 0 && len(seeds) > 1:
		return fmt.Sprintf("seed %s has addresses of different brokers; %s", n.at[n.more[0]].seed, listEachBroker)
	case len(n.silent) > 0:
		return fmt.Sprintf("seed %s has several addresses, and %s does not respond, where a broker may have a cluster; start that "+
			"broker, or %s", n.silent[0].seed, n.silent[0].ip, listEachBroker)
	}
	return ""
}
