package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// controller executes commands on a real image.
type controller struct {
	mu    sync.Mutex
	image *meta.Image
	env   meta.Env
	// lose, if set, replaces the response to the next change.
	lose error
}

func newController(t testing.TB, level feature.Level) *controller {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	c := &controller{image: meta.Empty(), env: meta.Env{Static: static, Node: 1, BootstrapLevel: level}}
	c.must(t, meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	return c
}

func (c *controller) must(t testing.TB, cmd meta.Command) {
	t.Helper()
	if _, _, err := c.do(cmd); err != nil {
		t.Fatal(err)
	}
}

func (c *controller) do(cmd meta.Command) (*meta.Image, meta.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	records, result, err := c.image.Execute(cmd, c.env)
	if err == nil {
		c.image, err = c.image.Apply(records...)
	}
	if len(records) > 0 && c.lose != nil {
		err, c.lose = c.lose, nil
	}
	return c.image, result, err
}

// broker is a registry whose image advances only with the responses of the controller.
type broker struct {
	*Registry
	t         testing.TB
	principal string
}

func (c *controller) broker(t testing.TB, configure ...func(*Options)) broker {
	var image atomic.Pointer[meta.Image]
	var mu sync.Mutex
	image.Store(c.image)
	submit := func(_ memory.Owner, cmd meta.Command, reply func(meta.Result, error)) {
		mu.Lock()
		img, result, err := c.do(cmd)
		image.Store(img)
		mu.Unlock()
		reply(result, err)
	}
	refresh := func(done func(error)) {
		submit(memory.Owner{}, meta.DeleteTopics{}, func(_ meta.Result, err error) { done(err) })
	}
	o := Options{Image: image.Load, Submit: submit, Catalog: catalog.New(image.Load, refresh), Following: func(*meta.Image) string { return "" }}
	for _, change := range configure {
		change(&o)
	}
	return broker{New(o), t, "User:admin"}
}

func (b broker) as(user string) broker {
	b.principal = "User:" + user
	return b
}

func (b broker) context() context.Context {
	return memory.WithOwner(b.t.Context(), memory.OwnerOf(b.principal, netip.Addr{}))
}

// send returns the status and the body, separated by a space.
func (b broker) send(request, body string) string {
	b.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(b.context(), method, "http://registry"+path, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	resp, _ := b.Transport(audit.Actor{Principal: acl.NewPrincipal(b.principal)}).RoundTrip(req)
	text, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(text))
}

// step is a request, its body, and the start of its response, in which "…" stands for any text.
type step [3]string

func (b broker) run(steps ...step) {
	b.t.Helper()
	for n, s := range steps {
		pattern := "(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(s[2]), "…", ".*")
		if got := b.send(s[0], s[1]); !regexp.MustCompile(pattern).MatchString(got) {
			b.t.Errorf("step %d, %s %.200s:\n got %.600s\nwant %s", n, s[0], s[1], got, s[2])
		}
	}
}

// schema returns a request's body. Each of more is a further member.
func schema(text string, more ...string) string {
	quoted, _ := json.Marshal(text)
	return "{" + strings.Join(append(more, `"schema":`+string(quoted)), ",") + "}"
}

// record returns an Avro record whose fields are strings. A name that ends in "?" has a default.
func record(fields ...string) string {
	for i, name := range fields {
		name, optional := strings.CutSuffix(name, "?")
		if fields[i] = `{"name":"` + name + `","type":"string"}`; optional {
			fields[i] = `{"name":"` + name + `","type":"string","default":""}`
		}
	}
	return `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`
}

func failure(code int, more ...string) string {
	return fmt.Sprintf(`%.3s {"error_code":%d,"message":"…%s`, fmt.Sprint(code), code, strings.Join(more, "…"))
}
