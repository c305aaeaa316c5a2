package console

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

const kafkaScript = "../../rigs/kafka/kafka"

// TestMembersFromApacheKafkaAreRemoved kills a member of each kind of group. Its session would last for half an hour.
func TestMembersFromApacheKafkaAreRemoved(t *testing.T) {
	c, s := startSingle(t,
		"group.consumer.max.session.timeout.ms=1800000", "group.consumer.session.timeout.ms=1800000",
		"group.streams.max.session.timeout.ms=1800000", "group.streams.session.timeout.ms=1800000")
	c.Sluice("topic create t -p 1")
	c.Produce("t", 0, 3)
	classPath := compileMember(t)

	for _, kind := range [][2]string{{"consumer", "classic"}, {"consumer", "consumer"}, {"streams", "classic"}, {"streams", "streams"}} {
		group := kind[0] + "-" + kind[1]
		t.Run(group, func(t *testing.T) {
			c := c.For(t)
			member := exec.CommandContext(t.Context(), "java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-cp", classPath, "Member",
				c.Servers(), group, kind[0], kind[1], t.TempDir())
			member.Stderr = t.Output()
			site.Must(t, member.Start())
			kill := func() {
				_ = member.Process.Kill() // It may have ended.
				_ = member.Wait()
			}
			t.Cleanup(kill)
			c.Await("(?m)^t/0/3$", "group offsets -o name "+group)
			kill()

			b := newBrowser(t, s.base)
			b.open("/groups")
			b.press(group)
			b.sees("java-app", "Members 1", kind[1])
			b.press("Remove")
			b.sees("This removes 1 member", "java-app")
			b.inspect("remove-" + group)
			b.press("Remove members")
			b.sees("Removed 1 member", "No members", "an administrator removed the member")
			c.Expect(0, "(?m)^t/0/3$", "group offsets -o name "+group)
		})
	}
}

// compileMember returns the class path of the program.
func compileMember(t *testing.T) string {
	t.Helper()
	script := exec.CommandContext(t.Context(), kafkaScript, "classpath")
	script.Stderr = t.Output()
	jars, err := script.Output()
	site.Must(t, err)

	classes := t.TempDir()
	classPath := strings.TrimSpace(string(jars)) + string(os.PathListSeparator) + classes
	javac := exec.CommandContext(t.Context(), "javac", "-proc:none", "-cp", classPath, "-d", classes, filepath.Join("testdata", "members", "Member.java"))
	javac.Stderr = t.Output()
	site.Must(t, javac.Run())
	return classPath
}
