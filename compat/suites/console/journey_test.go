package console

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// startSecured starts brokers with SCRAM, ACLs and the super user admin.
func startSecured(t *testing.T, n int, more ...string) ([]*cluster.Broker, func(...kgo.Opt) *kgo.Client) {
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	s := site.New(t, n, cluster.Options{
		Registry: true,
		Args:     []string{"--add-scram", "SCRAM-SHA-256=[name=admin,password=secret]"},
		Overrides: append([]string{
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"sluice.peer.secret.file=" + secret, "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1",
			"share.coordinator.state.topic.num.partitions=1",
		}, more...),
	})
	s.ClientOpts = []kgo.Opt{kgo.SASL(scram.Auth{User: "admin", Pass: "secret"}.AsSha256Mechanism())}
	s.Start()
	return s.Brokers, s.Connect
}

// journey is an operator's session on three brokers.
type journey struct {
	*browser
	admin   *visitor
	client  *kgo.Client
	connect func(...kgo.Opt) *kgo.Client
}

func TestJourney(t *testing.T) {
	t.Parallel()
	brokers, connect := startSecured(t, 3)
	base := "http://" + brokers[0].HTTP()
	j := journey{newBrowser(t, base), newVisitor(t, base), connect(kgo.ClientID(markup), kgo.RecordPartitioner(kgo.ManualPartitioner())), connect}
	j.admin.logIn("admin", "secret")

	j.admin.await("/", "Healthy.", "3 of 3")
	j.open("/topics")
	j.logIn("admin", "wrong")
	j.sees("The credentials are not valid")
	j.inspect("login")
	j.logIn("", "secret")
	j.sees("No topics yet")
	j.inspect("topics-empty")
	j.createAndProduce()
	j.tailAndLookUp()
	j.seek()
	j.redrive()
	j.open("/clients")
	j.sees(markup, "User:admin")
	j.inspect("clients-markup")
	j.admin.await("/", "Healthy.", "3 of 3").lacks("incomplete")
	j.denial()

	j.open("/topics/orders")
	j.click("#tail")
	brokers[2].Kill()
	j.produceToAll("after-failover")
	j.sees("Live: 3 new", "after-failover")
	j.admin.await("/", "Degraded.", "2 of 3")
	j.press("Log out")
	j.logIn("admin", "secret")
	j.inspect("overview-degraded")
}

func (j journey) produceToAll(value string) {
	for p := range int32(3) {
		site.Must(j.t, j.client.ProduceSync(j.ctx, &kgo.Record{Topic: "orders", Partition: p, Key: []byte("k"), Value: []byte(value)}).FirstErr())
	}
}

func (j journey) createAndProduce() {
	j.press("Create topic")
	j.fill("name=orders", "partitions=3", "replicas=3", "settings=retention.ms=soon")
	j.press("Create topic")
	j.sees("Invalid input", "retention.ms")
	j.inspect("create-error")
	j.fill("settings=index.keys=key")
	j.press("Create topic")
	j.sees("Created topic orders", "3 partitions · 3 replicas", "No records")
	j.inspect("records-empty")

	j.press("Produce record")
	j.fill("key="+markup, "value=\n"+markup, "headers=note="+markup)
	j.press("Produce record")
	j.click(".record summary")
	j.sees("note " + markup)
	j.inspect("records-markup")
	j.press("Produce again")
	j.inspect("produce-markup")
	j.press("Produce record")
	copies := exported(j.admin.get("/topics/orders"))
	if len(copies) != 2 || string(copies[0].Key) != markup || string(copies[0].Value) != "\n"+markup || string(copies[0].Headers[0].Value) != markup {
		j.t.Fatalf("the copy differs: %+v", copies)
	}
}

func (j journey) tailAndLookUp() {
	j.click("#tail")
	j.produceToAll(markup)
	j.sees("Live: 3 new")
	j.click("#tail")
	j.produceToAll(fmt.Sprintf(`{"id":9007199254740993,"note":%q}`, markup))
	j.sees("Paused")
	j.click("#tail")
	j.sees("Live: 6 new")
	j.inspect("tail")

	j.press("Key lookup")
	j.fill("key=k")
	j.press("Look up")
	j.sees("6 versions", "latest", `"id": 9007199254740993`)
	j.inspect("lookup-markup")

	j.press("Records")
	j.fill("filter=json('$.id') > 1")
	j.press("Search")
	j.sees("3 records of 8 scanned")
	j.press("Save as view")
	j.fill("name=orders.large")
	j.press("Create view")
	j.sees("Records of orders where json('$.id') > 1", "3 records")
	j.press("Topics")
	run(j.browser, chromedp.KeyEvent("/\blarge")) // Unlike a keyboard, chromedp types a key whose default is prevented.
	eventually(j.t, func() string { return j.eval(`document.querySelectorAll("tbody tr").length + location.search`) }, "1?q=large")
}

func (j journey) seek() {
	admin := kadm.NewClient(j.client)
	j.admin.post("/groups/seek?name="+url.QueryEscape(markup), "to=end", "topic=orders").submit().want(200, "Reset the offsets")
	j.press("Groups")
	j.press(markup)
	j.press("Reset offsets")
	j.fill("to=offset", "offset=1")
	j.press("Preview")
	j.sees("read up to 5 records again and skip 0")
	j.inspect("seek-preview")
	j.press("Reset offsets")
	committed, err := admin.FetchOffsets(j.ctx, markup)
	if o, _ := committed.Lookup("orders", 2); err != nil || o.At != 1 {
		j.t.Fatalf("committed %+v, %v", o, err)
	}
	j.sees("Lag 5 offsets", "Lag Offsets 5") // The chart arrives with a periodic refresh.
}

func (j journey) redrive() {
	j.admin.post("/topics-new", "name=jobs", "replicas=3").want(200)
	j.admin.post("/topics-new", "name=dlq.jobs", "replicas=3", "settings=errors.deadletterqueue.group.enable=true").want(200)
	for name, value := range map[string]string{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.jobs"} {
		j.admin.post("/groups/settings/edit?name=workers&setting="+name, "value="+value).submit().want(200, "Changed")
	}
	j.admin.post("/topics/jobs/produce", "value=resize").want(200)
	worker := j.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(200*time.Millisecond))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(j.ctx, 2*site.Patience)
	defer cancel()
	receive := func(offset int64) *kgo.Record {
		got := worker.PollRecords(ctx, 1)
		if all := got.Records(); len(all) != 1 || all[0].Offset != offset || string(all[0].Value) != "resize" {
			j.t.Fatalf("want the job at offset %d, got %v, %v", offset, all, got.Err())
		}
		return got.Records()[0]
	}
	job := receive(0)
	j.admin.await("/queues/detail?name=workers", "In flight 1")
	job.Ack(kgo.AckReject)
	site.Must(j.t, worker.FlushAcks(ctx))
	j.admin.await("/queues/detail?name=workers", "jobs/0@0")
	j.press("Queues")
	j.press("workers")
	j.sees("Pending dead letters 1")
	j.press("Redrive")
	j.sees("This produces 1 record from dlq.jobs")
	j.press("Redrive dead letters")
	j.sees("Redrove 1 record")
	receive(1)
	j.chooseLetters()
}

func (j journey) chooseLetters() {
	var letters []*kgo.Record
	for i := range 60 {
		letter := &kgo.Record{Topic: "dlq.jobs", Key: fmt.Append(nil, "key", i%3), Value: []byte(markup)}
		for name, value := range map[string]string{"topic": "orders-again", "partition": "0", "offset": fmt.Sprint(i), "group": markup} {
			letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
		}
		letters = append(letters, letter)
	}
	j.admin.post("/topics-new", "name=orders-again", "replicas=3").want(200)
	site.Must(j.t, j.client.ProduceSync(j.ctx, letters...).FirstErr())
	j.press("Choose pending")
	j.sees("50 shown; 60 pending in all")
	j.press("Next")
	j.sees("10 shown", "orders-again/0@59")
	j.press("Discard") // the first row, at offset 51
	j.sees("This discards 1 dead letter of dlq.jobs")
	j.press("Discard dead letters")
	j.sees("Discarded 1 dead letter", "Pending dead letters 59", "51 Redriven or discarded", "52 Pending")
	j.inspect("queue-letters")
	j.press("Choose pending")
	j.admin.get("/queues/redrive?name=workers").want(409, "written by a client", "Trusted origins")
	j.fill("offsets=7") // It is typed, but not chosen.
	j.press("Discard chosen")
	j.sees("This discards 1 dead letter of dlq.jobs")
	j.open("/queues/letters?name=workers")
	j.fill("filter=key = 'key2'", "offsets=1:55", "origins=orders-again")
	j.press("Choose")
	j.sees("17 shown; 59 pending in all")
	j.inspect("pending-letters")
	j.press("Redrive chosen")
	j.sees("This produces 17 records from dlq.jobs")
	j.inspect("redrive-preview")
	j.press("Redrive dead letters")
	j.sees("Redrove 17 records", "Pending dead letters 42")
	j.admin.get("/topics/orders-again").want(200, "key2").lacks("key1")

	preview := j.admin.get("/queues/discard?name=workers").want(200, "This discards 42 dead letters")
	site.Must(j.t, j.client.ProduceSync(j.ctx, &kgo.Record{Topic: "dlq.jobs", Value: []byte("late")}).FirstErr())
	preview.submit().want(200, "Discarded 42 dead letters")
	preview.submit().want(200, "Discarded 0 dead letters")
	j.admin.get("/queues/letters?name=workers").want(200, "1 shown", "late")
}

func (j journey) denial() {
	j.admin.post("/security/password", "name=reader", "password=pw", "repeated=pw").want(200, "Created user")
	j.open("/security/acls/create")
	j.fill("principal=reader", "resource=orders")
	j.inspect("acl-create")
	j.press("Preview")
	j.press("Create ACLs")
	j.inspect("acls")
	j.open("/security/explain?principal=reader&operation=Write&type=Topic&resource=orders")
	j.sees("Denied.")
	j.inspect("explain")
	j.press("Log out")
	j.logIn("reader", "pw")
	j.open("/topics/orders/produce")
	j.sees("Access denied", "the Write permission is missing")
	j.inspect("denied")
	j.admin.get("/topics/orders").want(200, "8 records")
}
