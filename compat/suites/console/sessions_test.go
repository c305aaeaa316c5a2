package console

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// TestBlockEndsIdleSessionInBubble sends no request between the block and the unblock.
func TestBlockEndsIdleSessionInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers, _ := startSecured(t, 3)
		admin := newVisitor(t, "http://"+brokers[0].HTTP())
		admin.logIn("admin", "secret")
		users := map[string]*visitor{}
		for _, name := range []string{"erin", "frank"} {
			admin.post("/security/password", "name="+name, "password=one", "repeated=one").want(200)
			users[name] = newVisitor(t, "http://"+brokers[1].HTTP())
			users[name].logIn(name, "one")
		}

		admin.post("/security/block", "name=erin").submit().want(200, "Blocked user erin")
		admin.await("/security/blocked", "erin").follow("Unblock").submit().want(200, "Unblocked user erin")
		newVisitor(t, users["erin"].base).logIn("erin", "one")

		users["erin"].get("/topics").want(200, "Your session has ended").lacks("Continue as")
		users["frank"].get("/topics").want(200, "User:frank", "No topics yet")
	})
}

// TestEndedSessionDoesNotBecomeAnonymous has a cluster that is being secured, whose anonymous user is a super user.
func TestEndedSessionDoesNotBecomeAnonymous(t *testing.T) {
	t.Parallel()
	address := cluster.FreeAddress(t)
	startSecured(t, 1, "super.users=User:admin;User:ANONYMOUS", "sluice.http.allow.anonymous=true", "sluice.http.listeners="+address)
	anonymous := newVisitor(t, "http://"+address)
	anonymous.await("/topics", "User:ANONYMOUS")
	anonymous.post("/security/password", "name=erin", "password=one", "repeated=one").want(200)

	b := newBrowser(t, anonymous.base)
	b.open("/login?next=/topics")
	b.logIn("erin", "one")
	b.sees("User:erin", "No topics yet")
	anonymous.get("/security/delete-user?user=erin").submit().want(200, "Deleted user")
	b.seesAfterReload("Your session has ended")
	b.inspect("session-ended")

	b.open("/groups")
	b.press("Continue as User:ANONYMOUS")
	b.sees("User:ANONYMOUS", "No groups")
}
