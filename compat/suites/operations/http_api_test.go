package operations

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestHTTPAPIOnBinary(t *testing.T) {
	t.Parallel()
	brokers := cluster.StartSeveral(t, 3, cluster.Options{Overrides: []string{
		"transaction.two.phase.commit.enable=true", "transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3",
	}})
	c := newAPIClient(t, "http://"+brokers[0].HTTP())
	for _, path := range []string{"/readyz?verbose=1", "/livez", "/metrics", "openapi.yaml", "safe-to-restart?node=3"} {
		c.expect("GET "+path, 200, "")
	}
	c.expect("GET cluster/log-dirs", 200, `"broker":1.*"broker":2.*"broker":3`)
	c.produceRecords()
	c.createTopics()
	c.blockAndCommit(brokers[0].Address())
	c.rejectBadInput()
	c.lookUpAndConfigure()
	c.expect("GET cluster/health", 200, `"healthy":true`)
	c.expect("GET cluster", 200, `("state":"up".*){3}`)

	brokers[1].Signal(syscall.SIGSTOP) // Every change from here on must succeed at the first attempt.
	c.expect(`POST topics/orders/trim?dry_run=true {"to":"end"}`, 200, `"from_offset":0,"to_offset":3`)
	brokers[1].Kill()
	c.expect("GET cluster/log-dirs?topic=orders", 200, `"broker":1.*"broker":3`)
	c.expect(`POST topics/orders/trim {"to":"1"}`, 200, `"from_offset":0,"to_offset":1`)
	c.expect("GET topics/orders", 200, `"records":6,"size_bytes":[1-9]`)
	c.changeGroups()
	c.expect("GET cluster/health", 200, `"healthy":false.*broker 2`)
	c.expect("DELETE topics/orders?dry_run=true", 200, `"views":\[{"name":"eu"}`)
	c.expect("DELETE topics/orders", 200, `"records":6`)
	c.expect("GET topics", 200, `^\[\]$`)
	c.expect(`POST blocked-users {"name":"carol"}`, 403, "authorizer.class.name")
	c.blockUsers()
	c.checkComplete()
}

// blockUsers moves the client to a broker that has an authorizer.
func (c *apiClient) blockUsers() {
	address := cluster.FreeAddress(c.t)
	c.base = "http://" + address
	site.Start(c.t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS", "sluice.http.allow.anonymous=true", "sluice.http.listeners="+address)
	c.expect(`POST blocked-users?dry_run=true {"name":"urn:carol"}`, 200, `"name":"urn:carol"`)
	c.expect("GET blocked-users", 200, `^\[\]$`)
	c.expect(`POST blocked-users {"name":"urn:carol"}`, 200, `"name":"urn:carol"`)
	c.expect(`POST blocked-users {"name":"ANONYMOUS"}`, 403, "last administrator")
	c.expect(`POST blocked-users {"name":"*"}`, 400, "one user")
	c.expect("DELETE blocked-users/urn:carol?dry_run=true", 200, `"name":"urn:carol"`)
	c.expect("GET blocked-users", 200, `^\[\{"name":"urn:carol"\}\]$`)
	c.expect("DELETE blocked-users/urn:carol", 200, `"name":"urn:carol"`)
	c.expect("DELETE blocked-users/urn:carol", 404, "not blocked")
}

func (c *apiClient) produceRecords() {
	const body = ` {"value_encoding":"json","records":[{"key":"k","value":{"a":1},"headers":[{"key":"h","value":null}]}]}`
	c.expect(`POST topics {"name":"events","partitions":1,"replicas":1}`, 201, `"partitions":1`)
	c.expect("POST topics/events/records?dry_run=true"+body, 200, `^\[\]$`)
	c.expect("POST topics/events/records"+body, 201, `"partition":0,"offset":0`)
	c.expect("GET topics/events/keys/k", 200, `"value":"{\\"a\\":1}"`)
	c.expect("DELETE topics/events", 200, `"records":1`)
}

func (c *apiClient) createTopics() {
	const orders = ` {"name":"orders","partitions":2,"replicas":3}`
	c.expect("POST topics?dry_run=true"+orders, 200, `"replicas":3`)
	c.expect("POST topics"+orders, 201, `"partitions":2`)
	c.expect("POST topics"+orders, 409, "TOPIC_ALREADY_EXISTS")
	c.expect(`POST topics/orders/partitions?dry_run=true {"total":9}`, 200, "9")
	c.expect(`POST topics/orders/partitions {"total":3}`, 200, "3")
	c.expect(`POST topics {"name":"eu","config":{"view.source":"orders","view.filter":"key = 'eu'"}}`, 201, `"partitions":3`)
	c.expect("GET topics/eu", 200, `"view_of":"orders","records":null`)
	c.expect("GET topics?match=e.&internal=true", 200, `^\[{"name":"eu"[^}]*}\]$`)
}

// blockAndCommit writes two records and a commit marker to each partition.
func (c *apiClient) blockAndCommit(address string) {
	producer, err := process.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID("tx"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.check(err)
	defer producer.Close()
	c.check(producer.BeginTransaction())
	for i := range int32(6) {
		r := &kgo.Record{Topic: "orders", Partition: i % 3, Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h"}}}
		c.check(producer.ProduceSync(c.t.Context(), r).FirstErr())
	}
	c.expect(`POST groups/a%2Fb/seek {"to":"start","topics":{"orders":[]}}`, 200, `"from_offset":-1,"to_offset":0`)
	c.expect("GET transactions/tx", 200, "Ongoing")
	token := c.expect("POST transactions/tx/prepare {}", 200, `"token":("[^"]*")`)
	c.expect("GET transactions?state=prepared", 200, `"tx"`)
	c.expect("GET groups/a%2Fb", 200, `("lag_ms":\d+,"blocked_by":{"offset":0,[^}]*"transactional_id":"tx","state":"Prepared".*){3}`)
	c.expect(`POST transactions/tx/complete {"outcome":"commit","token":`+token+"}", 200, "committed")
	c.expect("GET groups/a%2Fb", 200, `("lag":3,"lag_ms":\d+}.*){3}`)
}

func (c *apiClient) rejectBadInput() {
	for _, line := range []string{
		"DELETE topics/orders?dryrun=true", "DELETE topics/orders?dry_run", "DELETE topics/orders?dry_run=true;", "GET topics?match=(",
		`DELETE topics/orders {"dry_run":true}`, "POST topics {}", `POST topics {"name":"a b"}`, `POST topics {"name":"a"}{}`,
		`POST topics {"name":"a","replicas":4}`, `POST topics {"name":"` + strings.Repeat("a", 40_000) + `"}`,
		"POST topics/orders/trim {}", `POST topics/orders/trim {"to":"4"}`, `POST topics/orders/trim {"to":"end","partitions":[]}`,
		`POST topics/orders/trim {"to":"end","dry_run":true}`, `POST topics/orders/partitions {"total":4294967300}`,
		`POST groups/a%2Fb/seek {"to":"end","by":1}`, `POST groups/a%2Fb/seek {"to":"1767225600000"}`,
		`PATCH topics/orders/config {"retention.ms":"soon"}`, "GET cluster/brokers/x/config",
	} {
		c.expect(line, 400, "")
	}
	c.expect("GET topics/ordres", 404, "did you mean.*UNKNOWN_TOPIC_OR_PARTITION")
	c.expect("GET groups/missing", 404, "GROUP_ID_NOT_FOUND")
	c.expect("GET groups", 200, `"name":"a/b".*"lag":9`)
}

func (c *apiClient) lookUpAndConfigure() {
	id := c.expect("GET topics/orders/keys/k", 200, `"id":"([^"]*)"`)
	for _, path := range []string{"messages/" + id, "topics/orders/keys?key=k&mode=all&limit=2", "topics/orders/partitions/1/records/0"} {
		c.expect("GET "+path, 200, `"value":"v"`)
	}
	c.expect("GET topics/orders/keys/missing", 404, `"answer"`)
	for path, key := range map[string]string{
		"topics/orders": "delete.retention.ms", "groups/g": "share.record.lock.duration.ms", "cluster/brokers/3": "message.max.bytes",
	} {
		c.expect(fmt.Sprintf(`PATCH %s/config {%q:"45000"}`, path, key), 200, key)
		c.expect("GET "+path+"/config", 200, key+`","value":"45000"`)
		c.expect(fmt.Sprintf(`PATCH %s/config {%q:null}`, path, key), 200, key)
		c.expect("GET "+path+"/config", 200, key+`","value":"\d+","source":"default"`)
	}
}

func (c *apiClient) changeGroups() {
	c.expect(`POST groups/a%2Fb/seek?dry_run=true {"by":9223372036854775807}`, 200, `"to_offset":3`)
	c.expect(`POST groups/a%2Fb/seek {"to":"-1"}`, 200, `"from_offset":0,"to_offset":2`)
	c.expect(`POST groups/copy/seek {"to_group":"a/b"}`, 200, "")
	c.expect("DELETE groups/copy/offsets/orders?dry_run=true", 200, `"offsets":3`)
	c.expect("GET groups/copy/offsets", 200, `("offset":2.*){3}`)
	c.expect("DELETE groups/copy/offsets/orders", 200, `"offsets":3`)
	c.expect("DELETE groups/copy/offsets/orders", 404, "")
	c.expect("DELETE groups/a%2Fb?dry_run=true", 200, `"topics":1`)
	c.expect("DELETE groups/a%2Fb", 200, `"topics":1`)
	c.expect("GET groups/a%2Fb", 404, "")
}

func TestHTTPAPIGuards(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		web := cluster.FreeAddress(t)
		s := site.Start(t, 1, "sluice.http.listeners="+web, "sluice.http.read.only=true", "sluice.http.records=all")
		s.Sluice("topic create orders -p 1")
		c := newAPIClient(t, "http://"+web)
		for _, operation := range slices.Collect(maps.Keys(c.unused)) {
			if !strings.HasPrefix(operation, "GET") {
				c.expect(regexp.MustCompile(`{\w+}`).ReplaceAllString(operation, "orders"), 403, "sluice.http.read.only")
			}
		}
		proxied, fromPage := c.request("GET topics"), c.request("DELETE topics/orders")
		proxied.Host = "192.0.2.1" // only the header, as a local proxy sends it for a remote caller
		fromPage.Header.Set("Sec-Fetch-Site", "cross-site")
		for req, want := range map[*http.Request]string{proxied: "must connect to localhost", fromPage: "browser"} {
			if resp, body := c.send(req); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, want) {
				t.Errorf("got %d %s, want 403 with %q", resp.StatusCode, body, want)
			}
		}
		c.expect("GET topics/orders", 200, `"records":0`)
	})
}
