package console

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
)

func TestCreateAndPromoteMirror(t *testing.T) {
	t.Parallel()
	source, connect := startSecured(t, 1)
	old := connect(kgo.DefaultProduceTopic("t"))
	created, err := kadm.NewClient(old).CreateTopics(t.Context(), 1, 1, nil, "t", "taken-1", "taken-2", "a.b")
	site.Must(t, err)
	site.Must(t, created.Error())
	site.Must(t, old.ProduceSync(t.Context(), kgo.StringRecord("copied")).FirstErr())

	c := sluicetest.New(t, sluicetest.Nodes(3),
		sluicetest.Topic("taken-1", 1), sluicetest.Topic("taken-2", 1), sluicetest.Topic("a_b", 1), sluicetest.Topic("unrelated", 1))
	s, b := newVisitor(t, c.URL(2)), newBrowser(t, c.URL(2))
	form := []string{"name=old", "from=" + source[0].Address(), "mechanism=SCRAM-SHA-256", "user=admin", "password=secret"}
	s.post("/mirrors/create", append(form, "topics=(")...).want(400)
	s.post("/mirrors/create", append(form, "throttle=50M")...).want(400, "ambiguous")
	s.post("/mirrors/create", append(form, "throttle=50 MB/s")...).want(200, "Connected to")
	s.post("/mirrors/create", append(form, "password=mistyped")...).want(409, "The source denies access").lacks("mistyped")
	s.post("/mirrors/create", "name=self", "from="+c.Bootstrap()[0]).want(400, "The source is this cluster")
	s.post("/mirrors/create", append(form, "topics="+markup)...).want(200, "No topic can be copied", "<img src=x").lacks("<img src=x")
	collisions := []string{"topics:taken-1", "topics:taken-2", "topics:a.b"}
	preview := s.post("/mirrors/create", form...).want(200, append(collisions, "Connected to", "Topics to copy: 1 Topic Partitions t 1")...)
	preview.lacks("secret")
	preview.lacks("unrelated")
	s.get("/mirrors").want(200, "No mirrors")
	s.get("/topics/t").want(404)

	b.open("/mirrors")
	b.press("Create mirror")
	b.fill(form...)
	b.inspect("mirror-create")
	b.press("Test and preview")
	b.inspect("mirror-create-preview")
	b.fill("password=secret")
	b.press("Create mirror")
	b.sees("Created mirror old")
	detail := s.await("/mirrors/detail?name=old", append(collisions, "t 0 copying 1 1 0", "Partitions 1 ")...)
	detail.lacks("secret")
	s.post("/topics/t/produce", "value=early").want(403, "Rejected", "read-only").lacks("Access denied")
	s.post("/mirrors/promote?name=old", "mode=force").want(200, "are lost").submit("typed=new").want(400, "Type old")
	s.get("/mirrors/delete?name=old").want(409, "promote it first")

	s.get("/topics/t/purge").want(403, "read-only until mirror old is promoted")
	s.get("/topics/unrelated/purge").want(200, "permanently deletes")
	b.open("/mirrors/pause?name=old")
	b.inspect("mirror-pause")
	paused := detail.follow("Pause").submit().want(200, "Paused mirror old", "State paused")
	s.post("/mirrors/promote?name=old").want(409, "is paused").lacks("POLICY_VIOLATION")
	b.open("/mirrors/resume?name=old")
	b.inspect("mirror-resume")
	paused.follow("Resume").submit().want(200, "Resumed mirror old").settles("t 0 copying")

	b.open(detail.path)
	b.inspect("mirror")
	b.press("Promote")
	b.press("Preview")
	b.sees("Accept topics:taken-1", "Accept topics:taken-2", "delete that topic")
	b.click("[name=accept]")
	b.press("Promote mirror")
	b.sees("The gaps below prevent the promotion")
	b.inspect("mirror-promote")
	if got := b.eval(`[...document.querySelectorAll("[name=accept]")].map(box => box.checked)`); got != "true,false,false" {
		t.Errorf("the boxes are %s", got)
	}
	b.eval(`document.querySelectorAll("[name=accept]").forEach(box => box.checked = true)`)
	b.press("Promote mirror")
	b.sees("Promoted mirror old", "Report of the promotion", "topic taken-2: accepted")
	s.post("/topics/t/produce", "value=later").want(200).await("/topics/t", "copied", "later")
	b.open("/mirrors/delete?name=old")
	b.inspect("mirror-delete")
	s.get(detail.path).follow("Delete").submit().want(200, "Deleted mirror old").settles("No mirrors")
	s.await("/topics/t", "copied", "later")
}

var lossNote = regexp.MustCompile(`topic t: partition \d+: (offsets from \d+|aborted the transaction)`)

func TestForcedPromotionKeepsItsReport(t *testing.T) {
	t.Parallel()
	const partitions = 13
	source := sluicetest.New(t, sluicetest.Topic("t", partitions))
	open := source.Client(kgo.TransactionalID("open"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	site.Must(t, open.BeginTransaction())
	site.Must(t, open.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr())
	c := sluicetest.New(t, sluicetest.Nodes(3))
	s := newVisitor(t, c.URL(1))
	s.post("/mirrors/create", "name=old", "from="+source.Bootstrap()[0]).submit().want(200)
	page := s.await("/mirrors/detail?name=old", "State active Lag 0", "t 0 copying 1 1 0").path
	source.Kill(1)
	s.post("/mirrors/promote?name=old").want(409, "source blocks unless forced", "Remedy: restore the connection").lacks("Access denied")
	s.post("/mirrors/create", "name=new", "from="+source.Bootstrap()[0]).want(503, "Cannot read the source")

	preview := s.post("/mirrors/promote?name=old", "mode=force", "abort=*").want(200)
	s.get(page).want(200, "Pause")
	result := preview.submit("typed=old").want(200, "Promoted mirror old", fmt.Sprint("partition ", partitions-1, ":"))
	report := lossNote.FindAllString(result.text(), -1)
	if len(report) != partitions+1 {
		t.Fatalf("the report has %q", report)
	}
	if foreseen := lossNote.FindAllString(preview.text(), -1); !slices.Equal(foreseen, report) {
		t.Errorf("the preview has %q, and the report %q", foreseen, report)
	}
	c.Restart(3)
	b := newBrowser(t, c.URL(3))
	newVisitor(t, b.base).await(page, append(report, "the source is unavailable")...)
	b.open(page)
	b.inspect("mirror-report")
}
