package console

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
)

func TestFormsDemandUnitsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		c.Sluice("produce t", "a", "b")
		time.Sleep(time.Minute)
		edit := s.get("/topics/t/settings/edit?setting=retention.ms")
		if !strings.Contains(edit.body, `value="7d"`) {
			t.Errorf("the form shows the current value without a unit: %s", edit.body)
		}
		edit.submit("value=30").want(400, "needs a unit")
		edit.submit("value=-1").want(200, "Afterwards")
		s.post("/topics-new", "name=n", "settings=retention.ms=30").want(400, "needs a unit")
		s.post("/security/quotas/edit", "user=u", "quota=producer_byte_rate", "limit=30").want(400, "needs a unit")
		s.post("/security/quotas/edit", "user=u", "quota=request_percentage", "limit=30").want(200)

		s.post("/brokers/settings/edit?name=1&setting=min.insync.replicas", "value=1", "scope=all").want(200, "applies to all brokers").submit().want(200)
		s.await("/brokers/settings?name=3&q=min.insync.replicas", "1 cluster")
		s.post("/brokers/settings/edit?name=3&setting=min.insync.replicas", "inherit=on").want(400, "choose All brokers")
		s.post("/brokers/settings/edit?name=3&setting=min.insync.replicas", "inherit=on", "scope=all").submit().want(200, "Changed")
	})
}

func TestStaleConfirmationGetsNewPreviewInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create t -p 1")
		harmless := s.post("/topics/t/settings/edit?setting=retention.ms", "value=1s").want(200)
		c.Sluice("produce t", "a")
		time.Sleep(time.Minute)
		lossy := harmless.submit().want(409, "changed since the preview", "up to 1 record now")
		c.Sluice("produce t", "b")
		time.Sleep(time.Minute)
		lossy.submit().want(200, "Changed retention.ms")

		c.Sluice("topic create u -p 1")
		grow := s.post("/topics/u/add-partitions", "total=4").want(200, "Partitions now 1")
		if form := grow.submit("back-to-form=").want(200, "New total"); !strings.Contains(form.body, `value="4"`) {
			t.Errorf("Back has emptied the form: %s", form.body)
		}
		c.Sluice("topic add-partitions u --total 2")
		grow.submit().want(409, "changed since the preview", "Partitions now 2").submit().want(200, "now has 4 partitions")

		c.Sluice("produce u -p 0", "a", "b", "c")
		trim := s.post("/topics/u/trim", "before=offset", "offset=-1", "partition=0").want(200, "up to 2 records")
		c.Sluice("produce u -p 0", "d")
		trim.submit("typed=u").want(200, "Deleted up to 2 records")
		c.Expect(0, `^c\nd\n$`, "consume u -e -q")
	})
}

func TestProduceKeepsKeysTogetherInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create state -p 6 -c cleanup.policy=compact")
		c.Sluice("produce state -K: --partitioner librdkafka", "k1:a", "k2:b", "k3:c")
		s.post("/topics/state/produce", "key=k1", "tombstone=on", "partitioner=librdkafka").want(200, "Produced to")
		s.get("/topics/state/lookup?key=k1").want(200, "2 versions").lacks("may not be deleted")
		time.Sleep(time.Second)
		s.post("/topics/state/produce", "key=k3", "tombstone=on", "partitioner=java").want(200, "has a value in partition").submit().want(200, "Produced to")
		s.get("/topics/state/lookup?key=k3").want(200, "The key may not be deleted", "has a value in partition")

		c.Sluice("topic create t -p 6")
		c.Sluice("produce t -K: -p 5", "k1:a")
		c.Sluice("produce t -K:", "k2:b")
		again := s.get("/topics/t/produce?source=5&offset=0")
		again.submit("key=k1", "value=b").want(200, "Produced to partition 5")
		again.submit("key=k2", "value=c").want(200, "Produced to")
		partitions := strings.Fields(c.Sluice(`consume t -e -f %k@%p\n`))
		if slices.Sort(partitions); len(slices.Compact(partitions)) != 2 {
			t.Errorf("a key is split: %v", partitions)
		}
	})
}

// The HTTP API puts a new key where Java does, also in a topic that librdkafka has filled.
func TestTombstoneFollowsItsValueInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create state -p 6 -c cleanup.policy=compact")
		post := func(body string) (warning string) {
			t.Helper()
			resp, err := s.client.Post(s.base+"/api/v1/topics/state/records", "application/json", strings.NewReader(body))
			site.Must(t, err)
			site.Must(t, resp.Body.Close())
			if resp.StatusCode != http.StatusCreated {
				t.Fatalf("%s: status %d", body, resp.StatusCode)
			}
			return resp.Header.Get("Sluice-Warning")
		}
		post(`{"records": [{"key": "k1", "value": "a"}]}`)
		time.Sleep(time.Second)
		c.Sluice("produce state -K: --partitioner librdkafka", slices.Repeat([]string{"k2:b", "k3:c"}, 300)...)

		const tombstone = `"records": [{"key": "k1", "value": null}]}`
		if warning := post(`{"partitioner": "librdkafka", ` + tombstone); !strings.Contains(warning, "has a value in partition") {
			t.Errorf("a tombstone in another partition has the warning %q", warning)
		}
		if warning := post("{" + tombstone); warning != "" {
			t.Errorf("a tombstone in the partition of its value has the warning %q", warning)
		}
		s.get("/topics/state/lookup?key=k1").want(200).lacks("may not be deleted")
	})
}

func TestTopicShowsTheValueOfOneBrokerInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 3)
		c.Sluice("config set broker 2 min.insync.replicas=3")
		s.await("/topics/t/settings", " on broker ")
		for _, line := range []string{"config get topic t", "config get topic t --all"} {
			c.Expect(0, `min.insync.replicas: (3 on broker 2|1 on broker 1, 1 on broker 3)`, line)
		}

		c.Sluice("topic alter t -c min.insync.replicas=2")
		s.get("/topics/t/settings").want(200).lacks(" on broker ")
	})
}

func TestOnlyAcceptedActionsAreOfferedInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, _ := startSingle(t)
		source.Sluice("topic create copy -p 1")
		c, s := startSingle(t)
		c.Sluice("topic create t -p 1")
		c.Sluice("produce t -K:", "k:a")
		c.Sluice("topic create v -c view.source=t -c view.filter=key='k'")
		c.Sluice("topic create kept -c sluice.deletion.protection=true")
		c.Sluice("mirror create m --from " + source.Servers())

		offered := func(path string, want ...string) {
			t.Helper()
			page := s.get(path).want(200)
			for _, action := range []string{"Trim", "Purge", "Delete", "Produce record", "Produce again", "Key history", "Edit", "Add partitions"} {
				if (page.link(action) != "") != slices.Contains(want, action) {
					t.Errorf("%s: %s leads to %q", path, action, page.link(action))
				}
			}
		}
		offered("/topics/t", "Trim", "Purge", "Delete", "Produce record", "Produce again", "Key history")
		offered("/topics/v", "Delete")
		offered("/topics/v/settings", "Delete")
		offered("/topics/kept/settings", "Produce record", "Edit")
		offered("/topics/copy/partitions", "Delete")

		c.Sluice("mirror promote m --yes")
		offered("/topics/copy/partitions", "Trim", "Purge", "Delete", "Produce record", "Add partitions")
		s.post("/mirrors/promote?name=m").want(409, "already promoted")
	})
}

// Other clients can create names that the forms reject.
func TestOddNamesStayUsableInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		status, text, err := site.Request(http.MethodPost, strings.TrimPrefix(c.RegistryURLs()[0], "http://")+"/subjects/odd%20/versions", `{"schema": "\"int\""}`)
		if err != nil || status != http.StatusOK {
			t.Fatal(status, text, err)
		}
		entity := kadm.ClientQuotaEntity{{Type: "user", Name: new("User:odd ")}}
		_, err = kadm.NewClient(c.Connect()).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1234}},
		}})
		site.Must(t, err)

		c.Sluice("apply -f - --dry-run", c.Sluice("export"))
		s.post("/schemas/register", "name=odd ", "type=AVRO", `schema="long"`).submit().want(200, "Registered")
		s.post("/schemas/delete?name=odd+").submit().want(200, "Deleted the schema")
		s.get("/schemas?deleted=on").follow("Delete permanently").submit().submit("typed=odd ").want(200, "Deleted the schema")
		s.get("/schemas?deleted=on").want(200, "No soft-deleted subjects")

		edit := s.get("/security/quotas").follow("Edit")
		edit.submit().submit().want(200, "Changed the quota")
		edit.submit("limit=").submit().want(200, "Removed the quota", "No quotas")
	})
}

func TestBackKeepsTheForm(t *testing.T) {
	t.Parallel()
	c := sluicetest.New(t, sluicetest.Topic("t", 1))
	b := newBrowser(t, c.URL(1))
	browserBack := func() { b.navigates(chromedp.Evaluate[chromedp.Void]("history.back()")) }
	for _, back := range []func(){browserBack, func() { b.press("Back") }} {
		b.open("/topics/t/trim")
		b.fill("before=offset", "offset=0")
		b.inspect("trim")
		b.press("Preview")
		b.sees("Type t to confirm")
		back()
		b.sees("Delete the records before")
		eventually(t, func() string {
			return b.eval(`(e => e.checkVisibility() + " " + e.value)(document.querySelector("[name=offset]"))`)
		}, "true 0")
	}
}
