package security

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
)

// aclSettings enables the authorizer and SASL/PLAIN for the super user "admin" and the given users.
func aclSettings(users ...string) []string {
	var jaas strings.Builder
	for _, user := range append(users, "admin") {
		fmt.Fprintf(&jaas, " user_%s=%q", user, loginPassword)
	}
	return []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		fmt.Sprintf("listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			`required username="admin" password=%q%s;`, loginPassword, &jaas),
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.initial.rebalance.delay.ms=0",
	}
}

// aclConn is an authenticated connection that sends requests exactly as given, without retries.
type aclConn struct{ frameConn }

func dialAs(t *testing.T, address, user string) *aclConn {
	t.Helper()
	c := dialFrames(t, address)
	c.login(plainLogin(user), 2)
	return &aclConn{c}
}

func (c *aclConn) send(req kmsg.Request) {
	c.t.Helper()
	failOn(c.t, c.SetDeadline(time.Time{}))
	_, err := c.Write(requestFrame(req))
	failOn(c.t, err)
}

func (c *aclConn) receive(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	frame, resp, header := c.roundTrip(nil), req.ResponseKind(), 4
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		header++
	}
	if frame == nil || resp.ReadFrom(frame[header:]) != nil {
		c.t.Fatalf("%T v%d got the response %q", req, req.GetVersion(), frame)
	}
	return resp
}

func (c *aclConn) call(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.send(req)
	return c.receive(req)
}

// until repeats a request until the summary of its response satisfies ok.
func (c *aclConn) until(req kmsg.Request, ok func(summary string) bool) (resp kmsg.Response) {
	c.t.Helper()
	site.Eventually(c.t, func() error {
		if resp = c.call(req); !ok(summarize(resp)) {
			return fmt.Errorf("%T: %s", req, summarize(resp))
		}
		return nil
	})
	return resp
}

// succeed repeats a request until its response has no error code.
func (c *aclConn) succeed(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	return c.until(req, func(summary string) bool { return !strings.Contains(summary, "ErrorCode") })
}

func (c *aclConn) createACLs(bindings ...acl.Binding) {
	c.t.Helper()
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, b := range bindings {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
			Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	c.succeed(req)
}

func allowACL(user string, op acl.Operation, r acl.Resource) acl.Binding {
	return acl.Binding{Type: r.Type, Name: r.Name, Pattern: acl.Literal, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow}
}

// expect sends a request once and compares the first error code of the response with want, which may be nil.
func (c *aclConn) expect(req kmsg.Request, want *kerr.Error) kmsg.Response {
	c.t.Helper()
	resp := c.call(req)
	wantFirstError(c.t, resp, want)
	return resp
}

func wantFirstError(t *testing.T, resp kmsg.Response, want *kerr.Error) {
	t.Helper()
	var code int16
	if _, rest, failed := strings.Cut(summarize(resp), "ErrorCode="); failed {
		_, err := fmt.Sscanf(rest, "%d", &code)
		failOn(t, err)
	}
	if got := kerr.TypedErrorForCode(code); got != want {
		t.Errorf("%T: got %v, want %v: %s", resp, got, want, summarize(resp))
	}
}
