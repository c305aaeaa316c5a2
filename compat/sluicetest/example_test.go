package sluicetest_test

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/sluicetest"
)

// TestExample uses every call that the manual shows. It is a test, because an example function has no testing.T.
func TestExample(t *testing.T) {
	c := sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Topic("orders", 6), sluicetest.Setting("auto.create.topics.enable", "false"))

	client := c.Client(kgo.DefaultProduceTopic("orders"))
	c.Kill(1)
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("hello")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.Restart(1)

	// Any Kafka client can use the addresses.
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	if records := consumer.PollFetches(t.Context()).Records(); len(records) != 1 || string(records[0].Value) != "hello" {
		t.Errorf("got %v, want one record", records)
	}

	for _, url := range []string{c.URL(2) + "/api/v1/topics/orders", c.RegistryURL(2) + "/subjects"} {
		resp, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s, %v", url, resp.Status, err)
		}
	}
}
