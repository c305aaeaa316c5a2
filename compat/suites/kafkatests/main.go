// Command kafkatests runs Apache Kafka's own integration tests, with a Sluice process in place of each broker and
// controller. It needs Linux, JDK 25, Maven, unshare and ip.
//
//	kafkatests -bin bin/sluice [PATTERN...]    the tests whose Class#method matches a pattern; by default, all
//	kafkatests -bin bin/sluice -short          the tests of short.txt, which CI runs
//	kafkatests -bin bin/sluice -replicated     Streams and Connect on three brokers with three replicas
//	kafkatests -kafka PATTERN...               the same tests on Kafka's own broker
//	kafkatests -install                        only fetch and compile; no other step needs a network
//	kafkatests -report DIRECTORY               compare the results of an earlier run with expected.txt
//
// Maven fetches Kafka's compiled tests (pom.xml) into the user's cache. The Java code in harness/ is compiled there, and
// writes changed copies of a few of Kafka's classes; Patches.java has every change. To read a test, fetch its jar with
// the classifier test-sources.
//
// The driver divides the methods of classes.txt into batches for some long-lived JVMs. Each JVM runs one test at a time,
// and has its own namespaces: a network with only loopback, a file system in memory, and processes that end with it.
//
// A run fails if a test fails or is skipped that expected.txt does not list, if a test does not run or reaches its time
// limit, or if a broker or a JVM crashes. No test is retried. An entry excuses any failure of its test, so compare the
// details in results.tsv with the reasons after a change to the broker's protocol behaviour.
//
// The run's directory keeps results.tsv and the transcript of each batch with a failure.
// Its name is a hash of the binary, the harness and the options, so the same command continues an interrupted run.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

var (
	//go:embed harness
	harnessFiles embed.FS
	//go:embed pom.xml
	pom string
	//go:embed classes.txt
	classList string
	//go:embed short.txt
	shortList string
	//go:embed expected.txt
	expectedList string
)

// options are the command's flags and arguments.
type options struct {
	target
	binary      string
	patterns    []string
	short       bool
	debug       bool
	jobs        int
	out         string
	onlyInstall bool
	report      string
}

// A target is the kind of cluster on which the tests run.
type target struct {
	Kafka      bool
	Replicated bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "bin", "", "the Sluice binary")
	flag.BoolVar(&o.Kafka, "kafka", false, "run on Kafka's own broker instead")
	flag.BoolVar(&o.Replicated, "replicated", false, "run only Streams and Connect, on three brokers with three replicas")
	flag.BoolVar(&o.short, "short", false, "run the tests of short.txt")
	flag.BoolVar(&o.debug, "debug", false, "log the clients' DEBUG lines, and keep all transcripts")
	flag.IntVar(&o.jobs, "jobs", min(3*runtime.NumCPU(), 12), "the number of JVMs, each of which takes up to 1 GiB")
	flag.StringVar(&o.out, "out", "bin/kafka-tests", "the parent of the run's directory")
	flag.BoolVar(&o.onlyInstall, "install", false, "only fetch the jars and compile the harness")
	flag.StringVar(&o.report, "report", "", "only report on the run in this directory")
	flag.Parse()
	o.patterns = flag.Args()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := execute(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "kafkatests:", err)
		os.Exit(1)
	}
}

func execute(ctx context.Context, o options) error {
	expected, err := parseExpected(expectedList)
	if err != nil {
		return err
	}
	if o.report != "" {
		return report(os.Stdout, o.report, expected)
	}
	if o.jobs < 1 || (o.binary == "" && !o.Kafka && !o.onlyInstall) {
		return errors.New("give -bin or -kafka, and at least one job")
	}

	installed, err := install(ctx)
	if err != nil {
		return err
	}
	if err := expected.checkNames(installed.catalog); err != nil || o.onlyInstall {
		return err
	}

	methods, err := selectMethods(installed.catalog, o)
	if err != nil {
		return err
	}
	r, err := openRun(o, installed, plan{target: o.target, Methods: methods})
	if err != nil {
		return err
	}
	defer r.close()

	if err := r.execute(ctx, expected); err != nil {
		return err
	}
	return report(os.Stdout, r.dir, expected)
}
