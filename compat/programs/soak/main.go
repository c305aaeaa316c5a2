// Command soak runs the randomized tests at full length and prints one table row for each run.
//
//	make soak ──▶ soak ── SLUICE_SOAK_AMOUNT, SLUICE_SOAK_SEED ──▶ go test -run NAME
//
// A run counts as ok only if the test passed and reported the requested number of iterations. The output of a failed
// run is kept in a temporary directory, and the exit status is 1. A + after the commit marks uncommitted changes.
// The last step runs the planted bugs of compat/suites/sim/mutants.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// proof is one test that counts by amount. Runs of a proof follow one another with other seeds.
type proof struct {
	name, pkg, test string
	amount          uint64 // per run
	runs            int
}

// proofs lists the randomized tests with their full lengths.
var proofs = []proof{
	{"kill -9 under load", "./compat/suites/crash", "TestKillUnderLoad", 60, 4},
	{"chaos, three brokers", "./compat/suites/chaos", "TestThree", 1200, 3},
	{"chaos, five brokers", "./compat/suites/chaos", "TestFive", 1200, 2},
	{"chaos, power losses, truncated files and clock jumps", "./compat/suites/chaos", "TestMachineFaults", 150, 2},
	{"truncated files, one broker", "./compat/suites/chaos", "TestTruncatedFilesAlone", 100, 1},
	{"a broker that is never restarted", "./compat/suites/chaos", "TestLongRun", 7200, 1},
	{"transactions, three brokers", "./compat/suites/chaos", "TestTransactions", 1200, 2},
	{"chaos, Java clients", "./compat/suites/chaos", "TestJava", 1200, 2},
	{"transactions, one broker", "./compat/suites/chaos", "TestTransactionsAlone", 600, 2},
	{"transactions, requests delayed and repeated", "./compat/suites/transactions", "TestDelayedRequests", 300, 2},
	{"transactions of old clients, requests delayed and repeated", "./compat/suites/transactions", "TestDelayedRequestsOfOldClients", 300, 2},
	{"rolling restarts under load", "./compat/suites/rolling", "TestRollingRestart", 10, 1},
	{"default expirations, one broker", "./compat/programs/soak", "TestDefaultExpirations", 1, 1},
	{"features combined", "./compat/suites/combination", "TestCombinations", 20, 2},
	{"jobs through losses of history", "./compat/suites/combination", "TestLosses", 30, 1},
	{"every subject through every fault", "./compat/suites/combination", "TestPairs", 10, 1},
	{"restores of every state of a bucket", "./compat/suites/combination", "TestRestores", 20, 1},
	{"brokers together under faults", "./compat/suites/sim", "TestWorlds", 10000, 1},
	{"queues under faults", "./compat/suites/sim", "TestQueues", 2000, 1},
	{"lost disks and older copies", "./compat/suites/sim", "TestLostState", 2000, 1},
	{"distant brokers", "./compat/suites/sim", "TestDistantBrokers", 500, 1},
	{"two disks", "./compat/suites/sim", "TestTwoDisks", 1000, 1},
	{"bad sectors", "./compat/suites/sim", "TestBadSectors", 600, 1},
	{"unclean recovery from damaged copies", "./cmd/sluice/cli/internal/unclean", "TestDamagedCopies", 10000, 1},
	{"unclean recovery of three brokers", "./compat/suites/operations", "TestRecoveryOfRandomDamage", 100, 1},
	{"faults under a bulk load, with and without admission", "./compat/suites/overload", "TestDrillUnderLoad", 78, 1},
	{"bulk loads and clean stops on any volumes and links", "./compat/suites/overload", "TestFaultsUnderLoad", 500, 1},
	{"a lone bulk load on many partitions", "./compat/suites/overload", "TestWideLoadAlone", 10, 1},
	{"two-replica failover", "./compat/suites/sim", "TestTwoReplicas", 2000, 1},
	{"pauses and restarts of all brokers", "./compat/suites/sim", "TestPauses", 1000, 1},
	{"short-lived producers", "./compat/suites/sim", "TestShortLivedProducers", 1000, 1},
	{"progress during lasting faults", "./compat/suites/sim", "TestOutages", 2000, 1},
	{"object storage with faults", "./compat/suites/sim", "TestTiering", 500, 1},
	{"uploads by deposed leaders", "./cmd/sluice/broker/features/objects/tiering", "TestModel", 5000, 1},
	{"power loss, log", "./log/store", "TestCrash", 1000, 1},
	{"power loss, transactions in the log", "./log/store", "TestCrashTransactions", 1000, 1},
	{"rules of recovery", "./log/store", "TestRules", 5000, 1},
	{"rules of recovery, every byte", "./log/store", "TestRulesAtEveryByte", 100, 1},
	{"power loss, group offsets", "./controller/group", "TestPowerLoss", 200, 1},
	{"power loss, metadata", "./controller/quorum", "TestCrashes", 1000, 1},
	{"power loss, producer ids", "./txn/pid", "TestRestart", 200, 1},
	{"two-phase commit with Postgres", "./compat/suites/xa", "TestTransfers", 200, 1},
	{"two-phase commit with Postgres, three brokers", "./compat/suites/xa", "TestTransfersOfSeveral", 50, 1},
}

func main() {
	list := flag.Bool("list", false, "list the tests and exit")
	only := flag.String("only", "", "run the tests whose name matches this regular expression")
	seed := flag.Uint64("seed", uint64(time.Now().Unix()), "first seed")
	amount := flag.Uint64("amount", 0, "seconds, kills or seeds per run; 0 is each test's full length")
	runs := flag.Int("runs", 0, "runs of each test; 0 is its usual number")
	ledger := flag.String("ledger", "", "also append the results to this file")
	flag.Parse()
	chosen, err := regexp.Compile(*only)
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(2)
	}
	failed := false
	for _, p := range proofs {
		if !chosen.MatchString(p.name) {
			continue
		}
		if *list {
			fmt.Printf("%s\t%d x %d\t%s %s\n", p.name, p.runs, p.amount, p.pkg, p.test)
			continue
		}
		if *amount > 0 {
			p.amount = *amount
		}
		for range cmp.Or(*runs, p.runs) {
			line, ok := p.run(*seed)
			*seed += p.amount
			failed = failed || !ok
			fmt.Print(line)
			if err := appendLine(*ledger, line); err != nil {
				fmt.Fprintln(os.Stderr, "soak:", err)
				os.Exit(1)
			}
		}
	}
	if chosen.MatchString(plantedBugs) && *list {
		fmt.Printf("%s\tall\t./compat/suites/sim/mutants\n", plantedBugs)
	} else if chosen.MatchString(plantedBugs) && !runMutants() {
		failed = true
	}
	if failed {
		os.Exit(1)
	}
}

// plantedBugs is the name by which -only selects runMutants.
const plantedBugs = "planted bugs"

// runMutants prints a row for each planted bug, and reports whether all were found.
func runMutants() bool {
	command := exec.Command("go", "run", "./compat/suites/sim/mutants")
	command.Dir, command.Stdout, command.Stderr = cluster.Root(), os.Stdout, os.Stderr
	err := command.Run()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s failed: %v\n", plantedBugs, err)
	}
	return err == nil
}

// run runs the proof once and returns its line of the ledger.
func (p proof) run(seed uint64) (line string, ok bool) {
	began := time.Now()
	keep := filepath.Join(os.TempDir(), fmt.Sprintf("soak-%s-%d", p.test, seed)) // what brokers said, and the test
	if err := os.MkdirAll(keep, 0o755); err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
	}
	command := exec.Command("go", "test", "-tags=synctests", "-count=1", "-timeout=3h", "-v", "-artifacts", "-outputdir", keep, "-run", "^"+p.test+"$", ".")
	command.Dir = filepath.Join(cluster.Root(), p.pkg) // it may be a module of its own
	command.Env = append(os.Environ(), fmt.Sprintf("%s=%d", tier.AmountVar, p.amount), fmt.Sprintf("%s=%d", tier.SeedVar, seed), "SLUICE_ARTIFACTS="+keep)
	out, err := command.CombinedOutput()
	told, counted := reported(string(out), p.amount, seed)
	result := "ok"
	if err != nil || !counted {
		result = "FAILED"
		_ = os.WriteFile(filepath.Join(keep, "output.log"), out, 0o644) // the line stands without it
		fmt.Fprintf(os.Stderr, "%s failed (%v), output in %s\n", p.name, err, keep)
	} else {
		_ = os.RemoveAll(keep)
	}
	return fmt.Sprintf("| %s | %s | %s | %d | %s | %s | %s | %s |\n", began.UTC().Format("2006-01-02 15:04"), commit(),
		p.name, p.amount, p.seeds(seed), result, told, time.Since(began).Round(time.Second)), err == nil && counted
}

// seeds is how the ledger names them.
func (p proof) seeds(first uint64) string {
	if p.runs > 1 {
		return fmt.Sprint(first) // the amount counts something else
	}
	return fmt.Sprintf("%d–%d", first, first+p.amount-1)
}

// reported finds what the test reported of the amount and seed that it was asked for.
func reported(out string, amount, seed uint64) (told string, ok bool) {
	_, told, ok = strings.Cut(out, fmt.Sprintf("%samount=%d seed=%d ", tier.ReportMark, amount, seed))
	told, _, _ = strings.Cut(told, "\n")
	return told, ok
}

// commit names what is being tested; a + says that tracked files differ from it.
func commit() string {
	git := func(args ...string) string {
		command := exec.Command("git", args...)
		command.Dir = cluster.Root()
		out, err := command.Output()
		if err != nil {
			return "?"
		}
		return strings.TrimSpace(string(out))
	}
	id := git("rev-parse", "--short", "HEAD")
	if git("status", "--porcelain", "--untracked-files=no") != "" {
		id += "+"
	}
	return id
}

// header starts the table of results.
const header = `| date (UTC) | commit | test | iterations | seeds | result | reported | took |
|---|---|---|---|---|---|---|---|
`

func appendLine(name, line string) error {
	if name == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	if at, err := f.Seek(0, 2); err == nil && at == 0 {
		line = header + line
	}
	_, err = f.WriteString(line)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}
