package cli

import "testing"

func TestHealthWithoutDescribeConfigs(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithSASL(t, t.TempDir(),
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
		const admin, reader = "SLUICE_USER=admin SLUICE_PASSWORD=secret ", "SLUICE_USER=reader SLUICE_PASSWORD=one "
		f.expectExit(0, "", "one", admin+"user create reader")
		f.expectExit(0, "", "", admin+"topic create orders")
		f.expectExit(0, "", "", admin+"topic create view -c view.source=orders -c view.filter=key='k'")
		f.expectExit(0, "", "", admin+"acl create --principal reader --producer --topic *")
		for _, command := range []string{"cluster health", "cluster status", "cluster health -o json"} {
			f.expectExit(0, "DescribeConfigs permission on 2 topics", "", reader+command)
			f.expectExit(0, "DescribeConfigs permission on the cluster", "", reader+command)
		}
		f.expectExit(exitDenied, "settings of orders", "", reader+"cluster rebalance --dry-run")
	})
}

func TestHealthReportsHiddenTopics(t *testing.T) {
	f := startWithACLs(t)
	f.ok("", words("topic create payroll -p 2")...)
	f.denied("Describe", "--topic payroll", func() {
		for _, command := range []string{"cluster health", "cluster status", "cluster health -o json"} {
			f.failsWith(command, 0, "not checked or counted without the Describe permission on them")
		}
		for _, flags := range []string{"", " --dry-run", " --dry-run -o json"} {
			f.failsWith("cluster rebalance"+flags, 0, "omits 2 replicas of topics that you may not describe, with their bytes")
		}
	})
}
