package tiering

import (
	"regexp"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// Alter and AlterConfigs on the cluster do not open the backups of a topic.
func TestBackupsHideTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, shortDelay, tieredByDefault, withAuthorizer, "allow.everyone.if.no.acl.found=true")
		for _, topic := range []string{"orders", "payroll"} {
			r.Sluice("topic create -p 1 " + topic)
			r.Produce(topic, 0, 3)
		}
		r.awaitBackedUp(map[string]int64{"orders-0": 3, "payroll-0": 3})
		r.Sluice("topic delete payroll --yes")
		r.Sluice("topic restore payroll --as salaries --yes")
		r.Sluice("topic delete orders --yes")
		r.Sluice(resumePurges)
		r.Await(`incomplete +- +orders,payroll\n`, "remote backups")

		r.Sluice("acl create --principal ANONYMOUS --operation create,alter,alterconfigs,describe --cluster")
		r.Sluice("acl create --principal bob --operation all --topic payroll --topic salaries")
		row := regexp.MustCompile(`(?m)^(\d+) .*incomplete +- +orders \(1 hidden\)$`)
		incomplete := row.FindStringSubmatch(r.Expect(0, row.String(), "remote backups"))[1]
		for _, flags := range []string{"", " --backup " + incomplete} {
			r.Expect(5, "needs Write permission on a topic that you may not describe", "cluster restore --dry-run"+flags)
		}
		for _, command := range []string{"remote backups -o json", "cluster health", "cluster restore --dry-run -o json"} {
			if out := r.Try(command); regexp.MustCompile("payroll|salaries").MatchString(out.Stdout + out.Stderr) {
				t.Errorf("%s names a hidden topic:\n%s%s", command, out.Stdout, out.Stderr)
			}
		}

		for _, names := range []string{"payroll", "payroll --as open", "payroll --as salaries", "orders --as salaries"} {
			for _, flag := range []string{" --dry-run", " --yes", " --cancel"} {
				r.Expect(5, "the restore needs (Write|Describe) permission on topic", "topic restore "+names+flag)
			}
		}
	})
}
