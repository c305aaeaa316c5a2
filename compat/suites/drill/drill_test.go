package drill

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/netns"
)

var (
	systems    = flag.String("systems", "sluice", "kafka, sluice, or both with a comma")
	faultNames = flag.String("faults", "", "names of faults, with commas (default all)")
	appPattern = flag.String("apps", "", "a regular expression that selects applications")
	roles      = flag.String("roles", "leader,coordinator,bootstrap", "the roles of the faulty broker")
	watch      = flag.Duration("watch", time.Minute, "the period of each fault whose records are measured")
	grace      = flag.Duration("grace", 30*time.Second, "how long the fault continues after that period, while a record waits")
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// column is the result of one fault on one system.
type column struct {
	title    string
	outcomes map[app]outcome
}

func TestDrill(t *testing.T) {
	if os.Getenv("DRILL_BUILD") == "" {
		t.Skip("make drill installs the clients and runs this test")
	}

	var known []string
	for _, f := range faults {
		known = append(known, f.name)
	}
	selectedFaults := choose(t, *faultNames, known...)
	selectedSystems := choose(t, *systems, "kafka", "sluice")
	choose(t, *roles, "leader", "coordinator", "bootstrap")

	net, err := netns.New(t, spare)
	if err != nil {
		t.Fatalf("the drill needs root for network namespaces: %v", err)
	}

	var columns []column
	for _, name := range selectedFaults {
		f := faults[slices.Index(known, name)]
		var onKafka map[app]outcome
		for _, system := range selectedSystems {
			t.Run(name+"/"+system, func(t *testing.T) {
				if f.needsLogDisk && system == "kafka" {
					t.Skip("Kafka has no write-ahead log")
				}

				selected := chooseApps(t, system)
				outcomes := newRig(t, net, system, f).measure(f, selected)
				columns = append(columns, column{title: name + ", " + system, outcomes: outcomes})
				if system == "kafka" {
					onKafka = outcomes
				} else {
					f.judge(t, outcomes, onKafka)
				}
			})
		}
	}
	printTable(t, columns)
}

// choose returns the names of a flag's list in their known order, or all for an empty list.
func choose(t *testing.T, list string, known ...string) []string {
	if list == "" {
		return known
	}

	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			t.Fatalf("%q is not one of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(known), func(name string) bool { return !slices.Contains(names, name) })
}

func chooseApps(t *testing.T, system string) (selected []app) {
	pattern, err := regexp.Compile(*appPattern)
	must(t, err)

	for _, a := range apps {
		supported := system == "sluice" || !a.has("view")
		if supported && pattern.MatchString(string(a)) {
			selected = append(selected, a)
		}
	}
	if len(selected) == 0 {
		t.Fatalf("%q matches none of %v", pattern, apps)
	}
	return selected
}

// measure returns what the applications had achieved before the fault ended.
func (r *rig) measure(f fault, selected []app) map[app]outcome {
	l := r.startApps(selected)
	time.Sleep(5 * time.Second) // Consumers move to their racks, and commit.

	from := time.Now()
	end := f.begin(r)
	time.Sleep(*watch)
	to := time.Now()
	_ = until(to.Add(*grace), func() error { return l.delivered(from, to) }) // The outcomes name the stuck applications.
	outcomes := l.outcomes(from, to, time.Now())
	end()

	load, _ := os.ReadFile("/proc/loadavg") // It is only logged.
	r.t.Logf("the fault began at %s and lasted %.0f s; load %s", from.Format(time.TimeOnly), time.Since(from).Seconds(), load)
	if !r.isKafka {
		r.checkRecovery(f, l, from)
	}
	return outcomes
}

// checkRecovery requires that every application works once the cluster is as it was before the fault began.
func (r *rig) checkRecovery(f fault, l *ledger, began time.Time) {
	r.eventually(func() error {
		if f.needsDisk { // A broker stops after 20 s with a hung disk, and may still have been stopping at the end of the fault.
			r.revive()
		}
		return r.preferredLeaders()
	})

	healthy := time.Now()
	if err := until(healthy.Add(patience), func() error { return l.recovered(began, healthy) }); err != nil {
		r.t.Errorf("after the fault, %v", err)
		return
	}
	r.t.Logf("all applications worked %.1f s after the leaders had returned", time.Since(healthy).Seconds())
}

func printTable(t *testing.T, columns []column) {
	text := "application"
	for _, c := range columns {
		text += "\t " + c.title
	}
	for _, a := range chooseApps(t, "sluice") {
		text += "\n" + string(a)
		for _, c := range columns {
			text += "\t "
			if o, ran := c.outcomes[a]; ran {
				text += o.String()
			}
		}
	}

	fmt.Println("The longest seconds until a record was acknowledged; until it was read. Stuck means until the fault ended.")
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 1, ' ', tabwriter.Debug)
	_, err := fmt.Fprintln(table, text)
	must(t, err)
	must(t, table.Flush())
}
