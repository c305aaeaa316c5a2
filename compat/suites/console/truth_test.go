package console

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestMinInSyncOfOneBrokerInBubble asks both the strict broker and another, because each describes topics with its own default.
func TestMinInSyncOfOneBrokerInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := site.Start(t, 3, "default.replication.factor=3", "sluice.balancer.enable=false", "offsets.topic.num.partitions=3")
		c.Healthy()
		c.Sluice("topic create t -p 2")
		c.Sluice("topic create own -p 1 -c min.insync.replicas=2")
		c.Sluice("group seek g --topic t --to start")
		for _, leader := range []string{"t/0 1", "t/1 2", "own/0 1", "__consumer_offsets/0 1", "__consumer_offsets/1 1", "__consumer_offsets/2 1"} {
			c.Sluice("partition leader " + leader)
		}
		c.Sluice("config set broker 1 min.insync.replicas=3")
		c.Brokers[2].Kill()

		const symptom = "1 partition below min.insync.replicas (acks=all writes fail): t/0"
		for _, b := range c.Brokers[:2] {
			newVisitor(t, "http://"+b.HTTP()).await("/", "Broker 3 is down", symptom, "6 of 6 partitions can be read, 5 written",
				"Broker 1 leads t/0 with min.insync.replicas=3")
		}
		c.Expect(1, `below min.insync.replicas \(acks=all writes fail\): t/0\n`, "cluster health")

		s := newVisitor(t, "http://"+c.Brokers[1].HTTP())
		s.post("/topics/t/produce", "value=v", "partition=1").want(200, "Produced")
		s.post("/topics/own/produce", "value=v").want(200, "Produced")
		c.Sluice("group seek g --topic t --to end")

		c.Sluice("config set broker 1 min.insync.replicas=2")
		s.await("/", "All 6 partitions can be read and written")
	})
}

func TestDownBrokerHasNoTrafficInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 3)
		c.Healthy()
		producer := c.Connect(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 60 {
			site.Must(t, producer.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 10_000))).FirstErr())
			time.Sleep(time.Second)
		}
		const idle = "0 B/s 0 B/s 0 B/s 0 B/s"
		if busy := s.await("/brokers/balance", "Serves now", "kB/s"); busy.link("Broker 3") == "" {
			t.Error("a broker that is up has no link")
		}

		c.Brokers[2].Kill()
		s.await("/brokers/balance", "kB/s Broker 3 "+idle, "Replace a dead broker").lacks("cluster drain")
		s.get("/").want(200).lacks("No samples yet")
		for _, path := range []string{"/brokers", "/brokers/balance", "/topics/t/partitions"} {
			if page := s.get(path).want(200, "Broker 3"); page.link("Broker 3") != "" || page.link("Broker 1") == "" {
				t.Errorf("%s must link to the brokers that are up, and to no other", path)
			}
		}
	})
}

func TestDrainStatesInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		c.Healthy()
		c.Expect(0, "nothing changed for broker 3, which was not drained", "cluster undrain 3")
		s.get("/brokers/drain?name=3&undo=on").want(200, "changes nothing").submit().want(200, "Nothing changed for broker 3")

		c.Sluice("config set broker 3 sluice.broker.drain=true")
		s.await("/brokers", "draining").lacks("drained")
		c.Expect(0, "up, draining", "cluster status")

		c.Sluice("topic delete t --yes")
		s.await("/brokers", "drained").lacks("draining")
		c.Expect(0, "up, drained", "cluster status")
		c.Expect(0, "broker 3 can host replicas again\n.*nothing changed for broker 2,", "cluster undrain 2 3")
	})
}

func TestSearchFindsWhatPeopleTypeInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create t -p 1")
		registry, err := sr.NewClient(sr.URLs(c.RegistryURLs()...), sr.HTTPClient(process.HTTPClient(nil)))
		site.Must(t, err)
		schema, err := registry.CreateSchema(t.Context(), "t-key", sr.Schema{Schema: `"string"`})
		site.Must(t, err)
		producer := c.Connect(kgo.DefaultProduceTopic("t"))
		for key, value := range map[string]string{"k1": `{"name": "M\u00fcller \ud83d\ude00", "path": "a\/b"}`, "42": `{"name": "M\\u00f6ller"}`} {
			avro := append([]byte{0, 0, 0, 0, byte(schema.ID), byte(2 * len(key))}, key...)
			site.Must(t, producer.ProduceSync(t.Context(), kgo.KeySliceRecord(avro, []byte(value))).FirstErr())
		}

		for _, key := range []string{"k1", `"k1"`, "42"} {
			s.get("/topics/t/lookup?key="+url.QueryEscape(key)).want(200, "1 version", "latest")
		}
		s.get("/topics/t/lookup?key=k2").want(200, "No such record").lacks("another form")
		c.Expect(0, "path", "get t k1")
		c.Expect(3, "", "get t k2")

		for text, n := range map[string]int{"müller 😀": 1, `"name": "Müller`: 1, "a/b": 1, `u00fc`: 1, "Möller": 0} {
			s.get("/topics/t?filter="+url.QueryEscape(text)).want(200, fmt.Sprintf(" %d record", n), "of 2 scanned")
		}

		s.get("/topics/t?from=offset&offset=99").want(200, "The highest end offset is 2").lacks("Produce a record")
		c.Sluice("topic create empty -p 1")
		for _, query := range []string{"", "?from=oldest", "?from=offset&offset=99"} {
			s.get("/topics/empty"+query).want(200, "Produce a record")
		}
	})
}
