package schemas

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func registryAt(s *site.Site, urls []string, opts ...sr.ClientOpt) *sr.Client {
	s.T.Helper()
	c, err := sr.NewClient(append(opts, sr.URLs(urls...), sr.HTTPClient(process.HTTPClient(nil)))...)
	s.Must(err)
	return c
}

func registryOf(s *site.Site) *sr.Client { return registryAt(s, s.RegistryURLs()) }

// numbered returns a schema that is compatible with every other one.
func numbered(n int) sr.Schema {
	return sr.Schema{Schema: fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"f%d","type":"int","default":0}]}`, n)}
}

// register repeats a registration, as a serializer does, until a controller has confirmed it.
func register(s *site.Site, c *sr.Client, subject string, schema sr.Schema) (id int) {
	s.T.Helper()
	s.Eventually(func() (err error) {
		id, err = c.RegisterSchema(s.T.Context(), subject, schema, -1, -1)
		return err
	})
	return id
}

func expectCode(t *testing.T, code int, err error) {
	t.Helper()
	if rejected := new(sr.ResponseError); !errors.As(err, &rejected) || rejected.ErrorCode != code {
		t.Fatalf("got %v, want error code %d", err, code)
	}
}

// awaitEqual waits until a registry lists the same versions as another one.
func awaitEqual(s *site.Site, got, want *sr.Client) {
	s.T.Helper()
	ctx := sr.WithParams(s.T.Context(), sr.ShowDeleted, sr.SubjectPrefix(":*:"))
	s.Eventually(func() error {
		a, err1 := got.AllSchemas(ctx)
		b, err2 := want.AllSchemas(ctx)
		if err := errors.Join(err1, err2); err != nil || reflect.DeepEqual(a, b) {
			return err
		}
		return fmt.Errorf("got %.1000v\nwant %.1000v", fmt.Sprint(a), fmt.Sprint(b))
	})
}

func activeController(s *site.Site) (b *cluster.Broker) {
	s.T.Helper()
	s.Eventually(func() error {
		req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
		}}
		resp, err := req.RequestWith(s.T.Context(), s.Connect())
		if err != nil || len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].LeaderID < 1 {
			return fmt.Errorf("no active controller: %+v, %w", resp, err)
		}
		b = s.Brokers[resp.Topics[0].Partitions[0].LeaderID-1]
		return nil
	})
	return b
}

func TestClientOperations(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx := site.StartWithRegistry(t, 1), t.Context()
		c := registryOf(s)
		money := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; package shop; message Money { int64 cents = 1; }`}
		order := sr.Schema{
			Type: sr.TypeProtobuf, References: []sr.SchemaReference{{Name: "money.proto", Subject: "shop/money.proto", Version: 1}},
			Schema: `syntax = "proto3"; package shop; import "money.proto"; message Order { Money total = 1; }`,
		}
		_, err := c.CreateSchema(ctx, "shop/money.proto", money)
		s.Must(err)
		created, err := c.CreateSchema(ctx, "orders-value", order)
		s.Must(err)
		found, err1 := c.LookupSchema(ctx, "orders-value", order)
		byGUID, err2 := c.SchemaByGUID(ctx, created.GUID)
		users, err3 := c.SchemaReferences(ctx, "shop/money.proto", 1)
		s.Must(errors.Join(err1, err2, err3))
		if !reflect.DeepEqual(found, created) || !reflect.DeepEqual(byGUID.Schema, created.Schema) || !reflect.DeepEqual(users, []sr.SubjectSchema{created}) {
			t.Errorf("created %+v, found %+v, by GUID %+v, referrers %+v", created, found, byGUID, users)
		}

		order.Schema = strings.Replace(order.Schema, "Money total", "string total", 1)
		check, err := c.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "orders-value", -1, order)
		if err != nil || check.Is || !strings.Contains(strings.Join(check.Messages, " "), "total") {
			t.Errorf("%+v, %v", check, err)
		}
		_, err = c.CreateSchema(ctx, "orders-value", order)
		expectCode(t, 409, err)
		s.Must(c.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, "orders-value")[0].Err)
		register(s, c, "orders-value", order)
		if reset := c.ResetCompatibility(ctx, "orders-value")[0]; reset.Err != nil || reset.Level != sr.CompatNone {
			t.Errorf("%+v", reset)
		}
		_, err = c.DeleteSubject(ctx, "shop/money.proto", sr.SoftDelete)
		expectCode(t, 42206, err)
		s.Must(c.DeleteSchema(ctx, "orders-value", 2, sr.SoftDelete))
		s.Must(c.DeleteSchema(ctx, "orders-value", 2, sr.HardDelete))

		s.Must(c.SetMode(ctx, sr.ModeImport, ":.old:")[0].Err)
		imported, err := c.CreateSchemaWithIDAndVersion(ctx, ":.old:s", sr.Schema{Type: sr.TypeJSON, Schema: `{"type": "object"}`}, 700, 4)
		if err != nil || imported.ID != 700 || imported.Version != 4 {
			t.Errorf("%+v, %v", imported, err)
		}
		s.Logs(1, "register version 4 of :.old:s with id 700")
		s.Expect(0, "sluice.schema.registry.advertised.url +"+s.RegistryURLs()[0], "config get broker 1 --all")
	})
}

// TestFailover kills the active controller during registrations through the other brokers, and then all brokers.
func TestFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 3)
		s.Healthy()
		victim := activeController(s)
		var mu sync.Mutex
		issued := map[int]sr.Schema{}
		var writers sync.WaitGroup
		killed := make(chan struct{})
		for i, b := range s.Brokers {
			if b == victim {
				continue
			}
			c := registryAt(s, []string{b.RegistryURL()})
			writers.Go(func() {
				for n, after := i*10_000, 0; after < 10 && n < (i+1)*10_000; n++ {
					select {
					case <-killed:
						after++
					default:
					}
					id, err := c.RegisterSchema(t.Context(), fmt.Sprint("s", n%3), numbered(n), -1, -1)
					mu.Lock()
					if _, again := issued[id]; again || err != nil && !strings.Contains(err.Error(), "repeat the request") {
						t.Errorf("schema %d: id %d, %v", n, id, err)
						after = 10
					} else if err == nil {
						issued[id] = numbered(n)
					}
					mu.Unlock()
				}
			})
		}
		s.Poll("the first registrations", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(issued) >= 10
		})
		victim.Kill()
		close(killed)
		writers.Wait()
		for _, b := range s.Brokers {
			if b.Running() {
				b.Kill()
			}
		}
		s.Start()
		if id := register(s, registryOf(s), "last", numbered(1_000_000)); issued[id].Schema != "" {
			t.Errorf("id %d was issued twice", id)
		}
		for _, url := range s.RegistryURLs() {
			c := registryAt(s, []string{url})
			s.Eventually(func() error { _, err := c.SchemaByVersion(t.Context(), "last", 1); return err })
			for id, want := range issued {
				if got, err := c.SchemaByID(t.Context(), id); err != nil || got.Schema != want.Schema {
					t.Fatalf("%s, id %d: %s, %v", url, id, got.Schema, err)
				}
			}
		}
	})
}

func TestLoginsAndACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 1, cluster.Options{Registry: true, Overrides: []string{
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "super.users=User:admin",
			`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a" user_app="b";`,
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		}})
		s.Start()
		id := register(s, registryAt(s, s.RegistryURLs(), sr.BasicAuth("admin", "a")), "orders-value", numbered(1))
		for code, opts := range map[int][]sr.ClientOpt{401: nil, 40301: {sr.BasicAuth("app", "b")}} {
			_, err := registryAt(s, s.RegistryURLs(), opts...).SchemaByID(t.Context(), id)
			expectCode(t, code, err)
		}
	})
}

func TestTakenPort(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		taken, err := process.Listen("127.0.0.1:0")
		site.Must(t, err)
		defer taken.Close()
		s := site.Start(t, 1, "sluice.schema.registry.listeners="+taken.Addr().String(), "sluice.schema.registry.port.fallback=true")
		described, err := kadm.NewClient(s.Connect()).DescribeBrokerConfigs(t.Context(), 1)
		s.Must(err)
		for _, c := range described[0].Configs {
			if c.Key == "sluice.schema.registry.advertised.url" {
				register(s, registryAt(s, []string{c.MaybeValue()}), "s", numbered(1))
				return
			}
		}
		t.Error("the broker does not report its registry")
	})
}
