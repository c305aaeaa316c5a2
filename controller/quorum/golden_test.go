package quorum

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/controller/internal/schema/schematest"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// TestGoldenMessageFields pins forwarded commands, their results, the bootstrap messages and quorum.json.
func TestGoldenMessageFields(t *testing.T) {
	others := map[string]wireType{
		"envelope":      {reflect.TypeFor[envelope](), feature.Base},
		"seed":          {reflect.TypeFor[card](), feature.Base},
		"join request":  {reflect.TypeFor[joining](), feature.Base},
		"join response": {reflect.TypeFor[joined](), feature.Base},
		"invitation":    {reflect.TypeFor[invitation](), feature.Level5},
		"quorum status": {reflect.TypeFor[Quorum](), feature.Base},
		membershipFile:  {reflect.TypeFor[membershipForm](), feature.Base},
	}
	schematest.Pin(t, "messages.txt", func(level feature.Level) []string {
		var lines []string
		for _, table := range []map[string]wireType{commands, results, others} {
			for name, declared := range table {
				if declared.level <= level {
					lines = append(lines, schema.Fields(name, declared.Type, level)...)
				}
			}
		}
		return lines
	})
}

// TestGoldenEncodings pins the bytes of a series of forwarded commands, of their responses and records, and
// of the resulting snapshot.
func TestGoldenEncodings(t *testing.T) {
	script := []meta.Command{
		meta.RegisterBroker{ID: 1, Directory: "one", Rack: "r", Peer: "h:9093", Incarnation: 7,
			Endpoints: []meta.Endpoint{{Listener: "L", Protocol: "SSL", Host: "h", Port: 9092}}},
		meta.CreateTopics{Topics: []meta.NewTopic{{Name: "t", Partitions: 2, Replication: 1}}},
		meta.CreateTopics{Topics: []meta.NewTopic{{Name: "t"}, {Name: "v", Partitions: -1, Replication: -1,
			Config: []meta.ConfigValue{{Name: "view.source", Value: new("t")}, {Name: "view.filter", Value: new("key = 'a'")}}}}},
		meta.RegisterBroker{ID: 2, Directory: "two"},
		meta.AlterPartitionReassignments{Partitions: []meta.ReassignPartition{{Topic: "t", Replicas: []kafkaproto.NodeID{2}}}},
		meta.AlterConfigs{Resources: []meta.AlterResource{
			{Type: meta.ResourceBroker, Ops: []meta.AlterOp{{Name: "log.retention.ms", Value: new("5")}}}}},
		meta.ChangeBroker{ID: 1, Change: meta.RefuseVote},
		meta.UnregisterBroker{ID: 2},
		meta.AllocateProducerIDs{Node: 1},
	}
	checked := func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	schematest.Pin(t, "encodings.txt", func(level feature.Level) []string {
		env := meta.Env{Static: newWorld(t).options().Config.Static(), Node: 1, Random: rand.NewChaCha8([32]byte{})}
		env.BootstrapLevel = level
		img := meta.Empty()
		var lines []string
		for _, cmd := range append([]meta.Command{meta.InitCluster{ClusterID: uuid(1)}}, script...) {
			if register, ok := cmd.(meta.RegisterBroker); ok && level > feature.Base {
				register.Features = featureRanges(level)
				cmd = register
			}
			records, result, err := img.Execute(cmd, env)
			if err == nil {
				img, err = img.Apply(records...)
			}
			if err != nil {
				t.Fatal(err)
			}
			request := checked(encodeCommand(cmd))
			response := checked(encodeAnswer(answer{outcome: outcomeDone, version: 9, result: result}))
			lines = append(lines, fmt.Sprintf("command %d %s", request[0], request[1:]),
				fmt.Sprintf("response %d %s", response[0], response[1:]))
			for _, r := range records {
				lines = append(lines, fmt.Sprintf("record %s", checked(meta.EncodeRecord(r))))
			}
		}
		return append(lines, fmt.Sprintf("snapshot request %x", encodeAsk(5)),
			fmt.Sprintf("snapshot stream %+q", checked(encodeImage(img, 3, 1_700_000_000_000))))
	})
}
