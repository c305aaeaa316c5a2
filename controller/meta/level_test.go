package meta

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func setLevel(level int16, kind FeatureUpgradeType) UpdateFeatures {
	return UpdateFeatures{Updates: []FeatureUpdate{{Name: feature.Name, Level: level, Type: kind}}}
}

func registration(id kafkaproto.NodeID, upgraded bool) RegisterBroker {
	r := RegisterBroker{ID: id, Directory: fmt.Sprint("dir", id)}
	if upgraded {
		r.Features = featureRanges(feature.Level2)
	}
	return r
}

// TestFeatureLevelModel upgrades, rolls back, stops and removes brokers in random order.
func TestFeatureLevelModel(t *testing.T) {
	finalizedRuns := 0
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := newMachine(t, nil, 1, 2, 3)
		blocking, finalized := map[kafkaproto.NodeID]bool{1: true, 2: true, 3: true}, false
		expect := func(c Command, ok bool, otherwise string) bool {
			if ok {
				otherwise = ""
			}
			m.fails(t, c, otherwise)
			return ok
		}
		for range 50 {
			id := kafkaproto.NodeID(1 + rng.IntN(3))
			switch op, registered := rng.IntN(10), m.image.Node(id) != nil; {
			case op < 4:
				if upgraded := op > 0; expect(registration(id, upgraded), upgraded || !finalized, "UNSUPPORTED_VERSION") {
					blocking[id] = !upgraded
				}
			case op == 4 && registered:
				m.do(t, ChangeBroker{ID: id, Change: []BrokerChange{FenceBroker, StopBroker}[rng.IntN(2)]})
				blocking[id] = true
			case op == 5 && registered:
				m.do(t, UnregisterBroker{ID: id})
				blocking[id] = false
			case op == 6:
				m.env.BootstrapLevel = feature.Level2
				m.do(t, InitCluster{ClusterID: m.image.ClusterID()}) // every broker sends it at start
			case op == 7:
				expect(setLevel(1, FeatureUpgradeType(1+rng.IntN(3))), !finalized, "INVALID_UPDATE_VERSION")
				m.fails(t, setLevel(0, FeatureUnsafeDowngrade), "INVALID_UPDATE_VERSION")
			default:
				unblocked := !blocking[1] && !blocking[2] && !blocking[3]
				finalized = expect(setLevel(2, FeatureUpgrade), finalized || unblocked, "INVALID_UPDATE_VERSION")
			}
			if _, recorded := m.image.decided(feature.Name); recorded != finalized || (m.image.FeatureLevel() == 2) != finalized {
				t.Fatalf("seed %d: features %v, finalized %t", seed, m.image.Features(), finalized)
			}
		}
		if finalized {
			finalizedRuns++
		}
	}
	if finalizedRuns == 0 {
		t.Error("no run finalized the level")
	}
}

func TestRecordAboveFinalizedLevel(t *testing.T) {
	const name = "PRODUCER_IDS_RECORD"
	original := recordTypes[name]
	defer func() { recordTypes[name] = original }()
	recordTypes[name] = declare[producerIDsRecord](feature.Level2)
	m := newMachine(t, nil)
	m.fails(t, AllocateProducerIDs{}, "UNSUPPORTED_VERSION")
	m.do(t, setLevel(2, FeatureUpgrade))
	m.do(t, AllocateProducerIDs{})
}

func TestUnsupportedFinalizedLevel(t *testing.T) {
	_, err := Empty().Apply(featureRecord{Feature{Name: feature.Name, Level: int16(feature.Newest()) + 1}})
	if !errors.Is(err, ErrNewerRelease) || kafkaproto.IsCorrupt(err) {
		t.Error(err)
	}
}

func (m *machine) createWith(t *testing.T, name string, values ...ConfigValue) error {
	return m.do(t, CreateTopics{Topics: []NewTopic{{Name: name, Partitions: -1, Replication: -1, Config: values}}}).(CreateTopicsResult).Topics[0].Err
}

func (m *machine) setOn(t *testing.T, kind ResourceType, resource, key, value string) error {
	cmd := AlterConfigs{Resources: []AlterResource{{Type: kind, Name: resource, Ops: []AlterOp{{Name: key, Value: &value}}}}}
	return m.do(t, cmd).(AlterConfigsResult).Resources[0].Err
}

func TestSettingAboveFinalizedLevel(t *testing.T) {
	const key = "sluice.compression.validate"
	m := newMachine(t, nil)
	m.do(t, registration(1, true))
	checkErr(t, "create", m.createWith(t, "plain"), "")
	for _, want := range []string{"INVALID_CONFIG", ""} {
		for what, err := range map[string]error{
			"create":  m.createWith(t, "new", ConfigValue{key, str("false")}),
			"topic":   m.setOn(t, ResourceTopic, "plain", key, "false"),
			"broker":  m.setOn(t, ResourceBroker, "1", key, "false"),
			"cluster": m.setOn(t, ResourceBroker, "", key, "false"),
		} {
			checkErr(t, what, err, want)
			if err != nil && !strings.Contains(err.Error(), "sluice cluster upgrade") {
				t.Errorf("%s: %v does not name the command", what, err)
			}
		}
		m.do(t, setLevel(2, FeatureUpgrade))
	}
}

func TestInvalidUTF8IsRejected(t *testing.T) {
	m := newMachine(t, nil, 1)
	checkErr(t, "create", m.createWith(t, "source"), "")
	before := m.image.Version()
	for what, err := range map[string]error{
		"filter":       m.createWith(t, "v", ConfigValue{"view.source", str("source")}, ConfigValue{"view.filter", str("key='\xff'")}),
		"topic value":  m.setOn(t, ResourceTopic, "source", "index.keys", "header:\xff"),
		"broker key":   m.setOn(t, ResourceBroker, "1", "plugin.\xff", "x"),
		"broker value": m.setOn(t, ResourceBroker, "", "plugin.name", "\xff"),
	} {
		checkErr(t, what, err, "INVALID_CONFIG")
	}
	m.fails(t, RegisterBroker{ID: 2, Directory: "d", Rack: "caf\xe9"}, "INVALID_REQUEST")
	if m.image.Version() != before {
		t.Error("a rejected string changed the metadata")
	}
}
