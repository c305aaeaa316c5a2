package console

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestPermissionsAndSessionsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers, _ := startSecured(t, 3)
		admin, reader := newVisitor(t, "http://"+brokers[0].HTTP()), newVisitor(t, "http://"+brokers[1].HTTP())
		admin.logIn("admin", "secret")
		admin.await("/", "Healthy.", "3 of 3")
		admin.post("/security/password", "name=reader", "password=one", "repeated=one").settles("SCRAM-SHA-256")
		admin.post("/security/acls/create", "principal=reader", "role=consumer", "resource=public").submit().settles("User:reader Allow Read")
		for _, topic := range []string{"public", "payroll"} {
			admin.post("/topics-new", "name="+topic, "partitions=3").want(200)
			admin.post("/topics/"+topic+"/produce", "key=k", "value=in-"+topic).want(200)
		}
		admin.post("/groups/seek?name=payroll-readers", "to=start", "topic=public").submit().want(200)
		reader.logIn("reader", "one")
		reader.await("/topics/public?from=oldest", "in-public")
		admin.post("/topics/public/view", "name=seen", "filter=key='k'").want(200)
		admin.post("/security/acls/create", "principal=reader", "role=consumer", "resource=seen").submit().want(200)
		reader.await("/topics/seen?from=oldest", "in-public").lacks("Key history")
		reader.get("/topics/public?from=oldest").want(200, "Key history")
		admin.post("/topics/seen/delete").submit("typed=seen").want(200, "Deleted topic")
		admin.await("/", "payroll-readers")
		for _, path := range []string{"/", "/topics", "/groups", "/queues", "/topics/public/groups", "/transactions", "/topics/public/partitions"} {
			reader.get(path).want(200).lacks("payroll")
		}
		for _, path := range []string{
			"/topics/payroll", "/topics/payroll/lookup?key=k", "/topics/payroll/record?download=on", "/topics/public/settings",
			"/groups/detail?name=payroll-readers", "/clients",
			"/security", "/security/acls", "/security/authors", "/security/quotas", "/brokers/settings?name=1", "/mirrors",
			"/mirrors/pause?name=m", "/mirrors/resume?name=m", "/mirrors/delete?name=m", "/object-storage",
		} {
			reader.get(path).want(403, "Access denied")
		}
		for path, missing := range map[string]string{
			"/topics/public/settings": "DescribeConfigs permission on the topic", "/brokers/settings?name=1": "DescribeConfigs permission on the cluster",
			"/security": "Describe permission on the cluster", "/security/quotas": "DescribeConfigs permission on the cluster",
		} {
			reader.get(path).want(403, missing)
		}
		const skipped = "not checked without the DescribeConfigs permission on 1 topic: public"
		reader.await("/", "Healthy.", skipped)
		reader.await("/brokers", "3 of 3", skipped).want(200).lacks("payroll")
		admin.get("/brokers").want(200).lacks("not checked")
		reader.post("/topics/payroll/tail").want(403)
		reader.post("/topics-new", "name=mine").want(403)
		admin.post("/security/password", "name=nobody", "password=one", "repeated=one").want(200)
		nobody := newVisitor(t, reader.base)
		nobody.logIn("nobody", "one")
		nobody.post("/brokers/drain?name=1", "confirmed=").want(403, "AlterConfigs")
		reader.post("/topics/public/replicas", "replicas=1").want(403)
		reader.post("/brokers/drain?name=1", "confirmed=").want(403)
		reader.post("/mirrors/create", "name=m", "from="+brokers[0].Address()).want(403, "Access denied")
		reader.post("/mirrors/create", "name=m", "from="+brokers[0].Address(), "confirmed=").want(403, "Access denied")
		reader.post("/queues/create", "name=mine").want(403)
		reader.post("/security/quotas/edit", "user=reader", "quota=producer_byte_rate", "limit=1MB").want(403)
		reader.get("/topics/public/delete").submit("typed=public").want(403)
		reader.get("/topics/public/purge").want(403, "Delete permission is missing")
		reader.get("/topics/public").lacks("/purge")

		admin.post("/security/acls/create", "principal=reader", "role=producer", "resource=payroll").submit().want(200)
		reader.await("/topics/payroll/partitions", "High watermark")
		reader.await("/topics/payroll", "Access denied").lacks("in-payroll")
		reader.get("/topics/payroll/lookup?key=k").want(403)
		admin.get("/security/acls?q=public").follow("Delete").want(200, `This denies "User:reader"`, `Read on Topic "public"`).submit().want(200, "Deleted the ACL")
		reader.await("/topics/public", "Access denied")

		admin.post("/security/acls/create", "principal=reader", "role=custom", "operation=All", "type=Topic", "resource=pub", "prefixed=on").submit().want(200)
		reader.await("/topics/public?from=oldest", "in-public")
		reader.post("/topics-new", "name=pub-all", "settings=view.source=public\nview.filter=offset >= 0").want(200)
		admin.await("/security/authors", "view pub-all of topic public", "User:reader", "Running")
		admin.get("/security/acls?q=pub").follow("Delete").want(200, "This stops view pub-all")

		admin.post("/security/block", "name=reader").want(200, "View pub-all", `Clients lose access. This denies "User:reader"`).
			submit().want(200, "Blocked user reader")
		reader.await("/topics/public", "Your session has ended").submit("user=reader", "password=one").want(403, "is blocked")
		admin.await("/security/blocked", "reader").follow("Unblock").submit().want(200, "Unblocked user reader")
		reader.logIn("reader", "one")
		reader.await("/topics/public?from=oldest", "in-public")

		admin.post("/security/password?user=reader", "password=two", "repeated=two").want(200)
		reader.await("/topics", "Use the credentials").lacks("OAuth")
		reader.await("/topics", "Use the credentials").submit("user=reader", "password=two").want(200, "User:reader")
		admin.get("/security/delete-user?user=reader").want(200, "This stops view pub-all").submit().want(200, "Deleted user")
		admin.await("/topics/pub-all", "Access denied").lacks("in-public")
		admin.await("/security/authors", "Stopped").follow("Take over").submit().want(200, "Took over view pub-all")
		admin.await("/topics/pub-all", "in-public")
		reader.await("/topics", "Use the credentials")

		root, err := url.Parse(admin.base)
		site.Must(t, err)
		cookies := admin.client.Jar.Cookies(root)
		admin.post("/logout")
		admin.client.Jar.SetCookies(root, cookies)
		admin.get("/topics").want(200, "Use the credentials")
	})
}

func TestGuardsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s := startSingle(t)
		for name, value := range map[string]string{"Sec-Fetch-Site": "same-site", "Origin": "http://other.test", "Host": "other.test"} {
			foreign := newVisitor(t, s.base)
			foreign.header.Set(name, value)
			foreign.post("/topics-new", "name=forged").want(403)
		}
		s.get("/topics-new?name=forged&confirmed=").want(200)
		if policy := s.get("/topics").want(200, "No topics yet").received.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") {
			t.Errorf("the policy is %q", policy)
		}
		s.header.Del("Accept")
		s.get("/").want(200, "/metrics")

		_, proxied := startSingle(t, "sluice.http.allowed.hosts=*", "sluice.http.records=all")
		proxied.header.Set("Host", "other.test")
		proxied.get("/topics").want(403, "only on localhost")

		_, open := startSingle(t, "sluice.console.allow.remote=true")
		open.header.Set("Host", "192.0.2.1:8080")
		open.get("/topics").want(200, "No topics yet")
		open.header.Set("Origin", "http://other.test")
		open.post("/topics-new", "name=forged").want(403)
		open.header.Set("Host", "other.test")
		open.get("/topics").want(403, "sluice.http.allowed.hosts")
	})
}

func TestRestrictingSettingsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		with := func(name, value string) *visitor {
			c, s := startSingle(t, name+"="+value)
			c.Sluice("topic create t -p 1")
			return s
		}
		s := with("sluice.http.read.only", "true")
		crawl(s, func(d document) { d.want(200, "Read-only").lacks(`method="post"`) })
		for _, path := range []string{"/topics/t/produce", "/queues/create", "/mirrors/create", "/mirrors/pause", "/mirrors/resume", "/mirrors/delete"} {
			s.post(path, "name=n", "value=v").want(403, "read-only")
		}
		s.post("/topics/t/tail").want(200)

		s = with("sluice.http.records", "none")
		crawl(s, func(d document) { d.want(200).lacks(`id="rows"`) })
		s.post("/topics/t/tail").want(403)
		for _, path := range []string{"lookup?key=k", "record", "produce?source=0"} {
			s.get("/topics/t/"+path).want(403, "sluice.http.records")
		}
		with("sluice.http.transactions", "none").get("/transactions").want(403)
		with("sluice.console.enable", "false").get("/topics").want(404)
	})
}
