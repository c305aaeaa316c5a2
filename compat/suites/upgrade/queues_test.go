package upgrade

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// takeJobs accepts n jobs of a topic with one partition. It first waits for the preferred leader, whose return after a
// restart would end the locks and fail the acknowledgements.
func (f *fleet) takeJobs(topic, group string, n int) []string {
	f.T.Helper()
	admin := kadm.NewClient(f.Connect())
	defer admin.Close()

	f.Poll("the preferred leader of "+topic, func() bool {
		all, err := admin.ListTopics(f.T.Context(), topic)
		p := all[topic].Partitions[0]
		return err == nil && len(p.Replicas) > 0 && p.Leader == p.Replicas[0]
	})

	return strings.Fields(f.Sluice(fmt.Sprintf("consume %s --share -g %s -n %d", topic, group, n)))
}
