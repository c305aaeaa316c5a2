package combination

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// removeMembers removes a working member from each group. The audit shows that no job is lost, and that the member joins again.
func (w *world) removeMembers() {
	for _, g := range w.groups {
		w.Eventually(func() error { // A killed consumer can expire between the two commands.
			members := site.JSON[struct{ Members []struct{ ID string } }](w.Site, "group describe "+g.name).Members
			if len(members) == 0 {
				return errors.New("no member of " + g.name)
			}

			line := fmt.Sprintf("group remove-members %s --member=%s", g.name, members[0].ID)
			w.log("sluice %s", line)
			_, err := w.Match(0, "removed 1 member", line)
			return err
		})
	}
}

// restoreOffsets saves and deletes a group, and restores its offsets with their metadata just after a broker's kill.
func (w *world) restoreOffsets() {
	const name = "positions"
	w.do("topic create " + name + " -p 1 -r 3")
	w.Produce(name, 0, 3)

	admin := kadm.NewClient(w.Connect())
	defer admin.Close()
	committed := kadm.Offsets{}
	committed.Add(kadm.Offset{Topic: name, At: 2, LeaderEpoch: -1, Metadata: "finished:3-99"})
	w.Eventually(func() error { return admin.CommitAllOffsets(w.T.Context(), name, committed) })

	saved := w.do("group offsets " + name + " -o json")
	w.do("group delete --yes " + name)
	w.killAnd(func() { w.Sluice("group seek "+name+" --to-file -", saved) })
	w.Expect(0, `(?s)"offset": 2,.*"metadata": "finished:3-99"`, "group offsets "+name+" -o json")

	w.do("group delete --yes " + name)
	w.deleteTopic(name)
}
