package meta

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestMirrorLifecycle(t *testing.T) {
	create := ChangeMirror{Mirror: Mirror{Name: "m", State: mirrors.Active, Source: mirrors.Source{SASL: &mirrors.SASL{Password: "secret"}}}}
	m := aclMachine(t, feature.Level4)
	if _, _, err := m.image.Execute(create, m.env); err == nil || !strings.Contains(err.Error(), "cluster upgrade") {
		t.Fatalf("at level 4: %v", err)
	}
	m = aclMachine(t, feature.Level5)
	m.do(t, RegisterBroker{ID: 1, Directory: "one", Features: featureRanges(feature.Level5)})
	rejects := func(c Command, want error) {
		t.Helper()
		if _, _, err := m.image.Execute(c, m.env); !errors.Is(err, want) {
			t.Errorf("%+v: %v, want %v", c, err, want)
		}
	}
	topic := SyncMirror{Mirror: "m", Version: m.do(t, create).(MirrorChanged).Version, Topic: "t", Partitions: 1}
	m.do(t, topic)
	rejects(create, kerr.DuplicateResource)
	rejects(topic, kerr.InvalidUpdateVersion)
	rejects(ChangeMirror{Mirror: *m.image.Mirror("m"), Delete: true}, kerr.PolicyViolation)
	if loaded, err := Load(m.image.Snapshot()); err != nil || loaded.Mirrored("t") == nil || loaded.Mirror("m").Source.SASL == nil {
		t.Fatalf("a snapshot lost the mirror: %v", err)
	}

	before, promote := m.image, ChangeMirror{Mirror: *m.image.Mirror("m")}
	promote.Mirror.State = mirrors.Promoted
	m.do(t, promote)
	if m.image.Mirrored("t") != nil || len(TopicChanges(before, m.image)) != 1 || m.image.Mirror("m").Source.SASL != nil {
		t.Error("the promotion must unlink the topic, report it as changed and drop the credentials")
	}
	topic.Topic = "late"
	rejects(topic, kerr.InvalidUpdateVersion)
	rejects(ChangeMirror{Mirror: *before.Mirror("m")}, kerr.InvalidUpdateVersion)
}

func TestPromotionKeepsIdentities(t *testing.T) {
	source, ranges := kafkaproto.TopicID{1}, make(map[kafkaproto.ProducerID]bool)
	for level, want := range map[feature.Level]string{feature.Level5: "", feature.Level6: source.String()} {
		m := aclMachine(t, level)
		m.env.Random = nil
		m.do(t, RegisterBroker{ID: 1, Directory: "one", Features: featureRanges(level)})
		version := m.do(t, ChangeMirror{Mirror: Mirror{Name: "m", State: mirrors.Active}}).(MirrorChanged).Version
		next := m.image.NextProducerID()
		if next < MirrorProducerIDs || next >= 1<<61 || ranges[next] {
			t.Errorf("level %d: the next producer id is %d", level, next)
		}
		ranges[next] = true
		const restoredMs = 1_700_000_000_000
		if m.image.UnusedProducerID(restoredMs+1000) <= m.image.UnusedProducerID(restoredMs) {
			t.Errorf("level %d: a backup that is restored twice allocates the same producer ids twice", level)
		}
		m.do(t, SyncMirror{Mirror: "m", Version: version, Topic: "t", Partitions: 1, SourceID: source})
		promote := ChangeMirror{Mirror: *m.image.Mirror("m")}
		promote.Mirror.State = mirrors.Promoted
		m.do(t, promote)
		if got := m.image.Topic("t").Config[mirrors.SourceIDsKey]; got != want || m.image.NextProducerID() != next {
			t.Errorf("level %d: the source ids are %q, and the next producer id is %d", level, got, m.image.NextProducerID())
		}
	}
}

func TestMirroredGroupSettingsEndWithALocalChange(t *testing.T) {
	m := aclMachine(t, feature.Level6)
	order, header := AlterOp{Name: "share.order", Value: new("key")}, AlterOp{Name: "share.delay.header", Value: new("at")}
	m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceGroup, Name: "g", Ops: []AlterOp{order, header}, Mirrored: true}}})
	header.Value = new("due")
	m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceGroup, Name: "g", Ops: []AlterOp{header}}}})
	loaded, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(loaded.MirroredGroupSettings("g"), ","); got != order.Name {
		t.Errorf("the mirrored settings are %q", got)
	}
}
