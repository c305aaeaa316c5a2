package schemas

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// withOversizedVersion returns a proxy for a registry, in which version 1 of the subject "huge" exceeds Sluice's limit.
func withOversizedVersion(s *site.Site, id int) string {
	target, err := url.Parse(s.RegistryURLs()[0])
	s.Must(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = process.HTTPClient(nil).Transport
	server := process.NewServer(s.T, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/subjects/huge/versions/1" {
			proxy.ServeHTTP(w, r)
			return
		}
		fmt.Fprintf(w, `{"subject":"huge","version":1,"id":%d,"schema":"\"int\"%s"}`, id, strings.Repeat(" ", 1<<20))
	}))
	server.Start()
	return server.URL
}

func TestCopyMakesSchemasUsable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s, ctx := site.StartWithRegistry(t, 1, fewShards...), site.StartWithRegistry(t, 3, fewShards...), t.Context()
		s.Healthy()
		source, from := registryOf(old), " --from "+old.RegistryURLs()[0]
		imported := func(subject string, id int, schema sr.Schema) {
			old.Must(source.SetMode(ctx, sr.ModeImport, subject)[0].Err)
			_, err := source.RegisterSchema(ctx, subject, schema, id, 1)
			old.Must(err)
			old.Must(source.ResetMode(ctx, subject)[0].Err)
		}
		user := sr.Schema{Schema: `{"type":"record","name":"User","namespace":"my-shop","fields":[{"name":"city","type":"string","default":null}]}`}
		imported("users-value", 7, user)
		register(old, source, ":.eu:a", numbered(1))
		old.Must(source.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, ":.eu:")[0].Err)
		for _, subject := range []string{"gone", ":.eu:gone"} {
			register(old, source, subject, numbered(2))
			old.Sluice("schema delete " + subject + " --permanent --yes")
		}

		s.Expect(0, "the highest id 8, and the highest id :.eu:2", "schema copy"+from)
		s.Expect(0, "nothing to copy", "schema copy"+from)
		c := registryOf(s)
		if level := c.Compatibility(ctx, ":.eu:")[0]; level.Level != sr.CompatNone {
			t.Errorf("the context has %+v", level)
		}
		if id := register(s, c, "users-value", user); id != 7 {
			t.Errorf("the producer's schema has id %d", id)
		}
		if id := register(s, c, ":.eu:new", numbered(3)); id != 3 {
			t.Errorf("the context issued id %d", id)
		}
		s.Sluice("topic create users -p 1 -c confluent.value.schema.validation=true -c schema.validation.payload=true")
		s.Must(s.Connect().ProduceSync(ctx, framedRecord("users", 7, "\x08Oslo")).FirstErr())
		s.Await(`\{"city":"Oslo"\}`, "consume users -e")
		s.Await("Oslo", "get users Oslo --by field:$.city")

		imported("remote", 20, sr.Schema{Type: sr.TypeJSON, Schema: `{"$ref":"urn:example:address"}`})
		imported("usable", 21, numbered(4))
		imported("huge", 22, sr.Schema{Schema: `"int"`})
		from = " --from " + withOversizedVersion(old, 22)
		for range 2 {
			s.Expect(1, `(?s)huge version 1 \(id 22\) was not copied.*remote version 1 \(id 20\) is served by id.*2 versions not usable`, "schema copy"+from)
		}
		s.Sluice("schema get usable")
		if id := register(s, c, "huge", numbered(5)); id != 23 {
			t.Errorf("the registry issued id %d", id)
		}
	})
}

func framedRecord(topic string, id byte, body string) *kgo.Record {
	return &kgo.Record{Topic: topic, Value: append([]byte{0, 0, 0, 0, id}, body...)}
}
