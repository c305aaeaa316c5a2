package upgrade

import (
	"github.com/twmb/franz-go/pkg/kadm"
)

// wantLimitsAndPairs uses what level 14 stores for teams. The user alice is older than that level.
func (f *fleet) wantLimitsAndPairs() {
	f.T.Helper()
	replaceSHA512 := func(user string) {
		f.T.Helper()
		upsertion := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "new"}
		result, err := kadm.NewClient(f.Connect()).AlterUserSCRAMs(f.T.Context(), nil, []kadm.UpsertSCRAM{upsertion})
		f.Must(err)
		f.Must(result.Error())
	}

	f.Sluice("limit set team. max_partitions=1")
	f.Sluice("user create bob", "secret")
	f.Stop()
	f.Start()

	f.Expect(5, "with 1 left", "topic create team.a -p 2")
	replaceSHA512("alice")
	replaceSHA512("bob")
	f.Await(`alice +SCRAM-SHA-256,SCRAM-SHA-512(?s).*bob +SCRAM-SHA-512`, "user list")
}
