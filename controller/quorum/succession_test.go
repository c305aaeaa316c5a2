package quorum

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// successionModel is a cluster whose brokers fail, and whose names move to empty twins.
type successionModel struct {
	t        *testing.T
	rng      *rand.Rand
	env      meta.Env
	image    *meta.Image
	members  engine.Members
	presence map[kafkaproto.NodeID]liveness.Presence
	drawn    byte
}

func (m *successionModel) succession() succession {
	return succession{image: m.image, members: m.members, presence: func(n kafkaproto.NodeID) liveness.Presence { return m.presence[n] }}
}

// execute is the active controller.
func (m *successionModel) execute(cmd meta.Command) error {
	if err := m.succession().checkCommand(cmd); err != nil {
		return err
	}
	records, _, err := m.image.Execute(cmd, m.env)
	if err == nil {
		m.image, err = m.image.Apply(records...)
	}
	return err
}

func (m *successionModel) registration(id kafkaproto.NodeID) meta.RegisterBroker {
	m.drawn++
	return meta.RegisterBroker{ID: id, Directory: uuid(m.drawn), Peer: fmt.Sprint("node", id, ":1"), Features: featureRanges(feature.Newest())}
}

// completeVoterChange gives the votes to the registered directories.
func (m *successionModel) completeVoterChange() {
	m.members = engine.Members{}
	nodes := m.image.Nodes()
	for _, n := range nodes[:voterCount(len(nodes))] {
		m.members.Voters = append(m.members.Voters, ReplicaID(n.Directory))
	}
}

// intactWithout reports whether a majority of the voters has its data, if one directory is given up.
func (m *successionModel) intactWithout(old *meta.Node) bool {
	intact := 0
	for _, n := range m.image.Nodes() {
		if n != old && slices.Contains(m.members.Voters, ReplicaID(n.Directory)) {
			intact++
		}
	}
	return intact > len(m.members.Voters)/2
}

// join sends one request of an empty broker, through a member of this release or of one that checks only the address.
func (m *successionModel) join(old *meta.Node) (replaced bool) {
	twin, running := m.registration(old.ID), m.presence[old.ID] >= liveness.Heard
	w := witnesses{atAddress: []string{twin.Directory, twin.Directory, ""}[m.rng.IntN(3)]}
	if running && m.rng.IntN(3) == 0 {
		w.atAddress = old.Directory
	}
	if m.presence[old.ID] == liveness.Present && m.rng.IntN(2) == 0 {
		w.connected = old.Directory
	}

	fence, err := m.succession().judge(old, twin.Directory, w)
	if responded := w.atAddress == old.Directory || w.connected == old.Directory; responded != errors.Is(err, kerr.DuplicateBrokerRegistration) {
		m.t.Fatalf("with %+v, the verdict is %v", w, err)
	}
	if fence && m.presence[old.ID] != liveness.Absent {
		m.t.Fatalf("a broker with presence %d is fenced before its session expires", m.presence[old.ID])
	}
	if olderMember := m.rng.IntN(3) == 0; olderMember && w.atAddress != old.Directory {
		fence, err = w.atAddress == twin.Directory, nil
	}

	safe := !m.members.Joint && m.intactWithout(old)
	due := safe && !running && (old.Fenced || (m.presence[old.ID] == liveness.Absent && w.atAddress == twin.Directory))
	if err == nil && fence {
		err = m.execute(meta.ChangeBroker{ID: old.ID, Change: meta.FenceBroker, Epoch: old.Epoch})
	}
	if err == nil {
		err = m.execute(meta.ReplaceBroker{Broker: twin, Epoch: old.Epoch})
	}

	switch {
	case err == nil && running:
		m.t.Fatalf("broker %d was replaced although its heartbeats arrive", old.ID)
	case err == nil && !safe:
		m.t.Fatalf("replacing broker %d has left no intact majority of %+v", old.ID, m.members)
	case err != nil && due:
		m.t.Fatalf("the successor of broker %d has to wait: %v", old.ID, err)
	case m.presence[old.ID] == liveness.Present && m.image.Node(old.ID).Fenced && !old.Fenced:
		m.t.Fatalf("broker %d was fenced although it is up", old.ID)
	}
	return err == nil
}

func TestSuccessionHistories(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	replaced := 0
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 7))
		m := &successionModel{
			t: t, rng: rng, env: meta.Env{Static: static, BootstrapLevel: feature.Newest()}, image: meta.Empty(),
			presence: map[kafkaproto.NodeID]liveness.Presence{},
		}
		err := m.execute(meta.InitCluster{ClusterID: uuid(255)})
		for id := range kafkaproto.NodeID(1 + rng.IntN(6)) {
			err = errors.Join(err, m.execute(m.registration(id)))
			m.presence[id] = liveness.Present
		}
		if err != nil {
			t.Fatal(err)
		}
		m.completeVoterChange()

		for range 100 {
			n := m.image.Nodes()[rng.IntN(len(m.image.Nodes()))]
			switch step := rng.IntN(20); {
			case step < 7:
				m.presence[n.ID] = liveness.Presence(rng.IntN(4))
			case step < 9 && m.presence[n.ID] != liveness.Present: // Its session expires.
				if err := m.execute(meta.ChangeBroker{ID: n.ID, Change: meta.FenceBroker, Epoch: n.Epoch}); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			case step == 9:
				m.members.Joint = true
			case step < 12:
				m.completeVoterChange()
			case m.join(n):
				replaced++
			}
		}
	}
	if replaced < 300 {
		t.Errorf("only %d brokers were replaced", replaced)
	}
}

func TestSuccessorWaitsForStoppingBroker(t *testing.T) {
	s := succession{image: meta.Empty(), presence: func(kafkaproto.NodeID) liveness.Presence { return liveness.Present }}
	old := &meta.Node{ID: 2, Directory: uuid(1), Stopping: true}
	fence, err := s.judge(old, uuid(2), witnesses{connected: uuid(1), atAddress: uuid(2)})
	if fence || !errors.Is(err, kerr.StaleBrokerEpoch) {
		t.Errorf("fence %v, error %v", fence, err)
	}
}
