package schemas

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

var fewShards = []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}

// stored returns the record that another registry writes for a version.
func stored(subject string, version, id int, text string) *kgo.Record {
	return &kgo.Record{
		Topic: "_schemas", Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
		Value: fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,"schema":%q,"deleted":false}`, subject, version, id, text),
	}
}

func awaitID(s *site.Site, id int) {
	s.T.Helper()
	c := registryOf(s)
	s.Eventually(func() error { _, err := c.SchemaByID(s.T.Context(), id); return err })
}

// TestFollowAnotherRegistry follows a topic through a failover of its leader, and then takes over.
//
// Dynamic settings: sluice.schema.registry.follow.topic.
func TestFollowAnotherRegistry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx := site.StartWithRegistry(t, 3), t.Context()
		s.Healthy()
		s.Sluice("topic create _schemas -p 1 -r 3 -c cleanup.policy=compact")
		var records []*kgo.Record
		for n := range 1500 { // more than one command holds
			records = append(records, stored(fmt.Sprint("s", n), 1, 100+n, numbered(n).Schema))
		}
		s.Must(s.Connect().ProduceSync(ctx, append(records, stored("odd", 1, 7, "nonsense"))...).FirstErr())
		s.Sluice("config set broker sluice.schema.registry.follow.topic=typo")
		corrected := s.Problem("schema_registry")
		s.Sluice("config set broker --unset sluice.schema.registry.follow.topic")
		corrected()
		s.Sluice("config set broker sluice.schema.registry.follow.topic=_schemas")
		awaitID(s, 7)
		_, err := registryOf(s).RegisterSchema(ctx, "new", numbered(0), -1, -1)
		expectCode(t, 42205, err)

		s.Leader("_schemas").Kill()
		s.Must(s.Connect().ProduceSync(ctx, stored("other", 1, 100, `"long"`), stored("late", 1, 9000, `{ "type": "int" }`)).FirstErr())
		awaitID(s, 9000)
		s.Poll("the findings", func() bool {
			health := s.Try("cluster health")
			return strings.Contains(s.GetAll("/readyz?verbose"), "1 imported schemas cannot be parsed") &&
				strings.Contains(fmt.Sprint(health), "has id 100, which is bound to another schema")
		})
		s.Sluice("config set broker --unset sluice.schema.registry.follow.topic")
		c := registryOf(s)
		if old, added := register(s, c, "late", sr.Schema{Schema: `"int"`}), register(s, c, "new", sr.Schema{Schema: `"bytes"`}); old != 9000 || added != 9001 {
			t.Errorf("got the ids %d and %d", old, added)
		}
		if subjects, err := c.Subjects(ctx); err != nil || len(subjects) != len(records)+3 {
			t.Errorf("%d subjects, %v", len(subjects), err)
		}
	})
}

// TestStandby mirrors a cluster whose publisher fails over, and promotes the copy.
func TestStandby(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, standby, ctx := site.StartWithRegistry(t, 3, fewShards...), site.StartWithRegistry(t, 1, fewShards...), t.Context()
		primary.Healthy()
		primary.Sluice("topic create orders -p 1 -r 3")
		register(primary, registryOf(primary), "orders-value", numbered(1))
		register(primary, registryOf(primary), ":.x:gone", numbered(2))
		primary.Await("_sluice_schemas", "topic describe _sluice_schemas")
		if file := primary.Sluice("export"); strings.Contains(file, "_sluice_schemas") {
			t.Errorf("another cluster's registry must create its own topic, but the export has it:\n%s", file)
		}
		if err := primary.Connect(kgo.UnknownTopicRetries(-1)).ProduceSync(ctx, &kgo.Record{Topic: "_sluice_schemas", Key: []byte("k")}).FirstErr(); err == nil {
			t.Error("a client wrote to the registry's topic")
		}
		standby.Sluice("mirror create m --topics orders --from " + primary.Servers())
		standby.Await("add _sluice_schemas to the topics", "mirror status m")
		standby.Sluice("mirror alter m --topics orders|_sluice_schemas")
		copied := registryOf(standby)
		awaitEqual(standby, copied, registryOf(primary))
		_, err := copied.RegisterSchema(ctx, "new", numbered(0), -1, -1)
		expectCode(t, 42205, err)

		leader := primary.Leader("_sluice_schemas")
		leader.Kill()
		source := registryOf(primary)
		register(primary, source, "orders-value", numbered(3))
		highest := register(primary, source, "temporary", numbered(4))
		for _, subject := range []string{":.x:gone", "temporary"} {
			for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
				_, err := source.DeleteSubject(ctx, subject, how)
				primary.Must(err)
			}
		}
		primary.Must(source.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull})[0].Err)
		leader.Restart()
		standby.Poll("the last change", func() bool { return copied.Compatibility(ctx)[0].Level == sr.CompatFull })
		standby.Await("is promoted", "mirror promote m --yes")
		awaitEqual(standby, copied, source)
		if id, err := copied.RegisterSchema(ctx, "new", numbered(5), -1, -1); err != nil || id != highest+1 {
			t.Errorf("the first id after %d is %d: %v", highest, id, err)
		}
		standby.Await(`"subject\W+new`, "consume _sluice_schemas -o start:end")
	})
}

func TestForcedPromotionSkipsIDs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, standby := site.StartWithRegistry(t, 1, fewShards...), site.StartWithRegistry(t, 1, fewShards...)
		first := register(primary, registryOf(primary), "s", numbered(1))
		primary.Await("_sluice_schemas", "topic describe _sluice_schemas")
		standby.Sluice("mirror create m --from " + primary.Servers())
		awaitID(standby, first)
		standby.Sluice("mirror pause m")
		lost := register(primary, registryOf(primary), "s", numbered(2))
		primary.Brokers[0].Kill()
		standby.Await("is promoted", "mirror promote m --force --yes")
		if id := register(standby, registryOf(standby), "s", numbered(3)); id <= lost {
			t.Errorf("the standby issued id %d, and the primary %d", id, lost)
		}
	})
}
