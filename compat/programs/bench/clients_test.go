package main

import (
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestEachClientRowCanBeChosenAlone(t *testing.T) {
	for _, r := range clientRows() {
		only := regexp.MustCompile(r.key())
		if got := chosenClientRows(only, r.onVolumes); len(got) != 1 || got[0] != r {
			t.Errorf("%q chooses %v", only, got)
		}
		if got := chosenClientRows(only, !r.onVolumes); len(got) > 0 {
			t.Errorf("%q also chooses %v", only, got)
		}
	}
}

func TestClientFiguresOmitWhatPrecedesMeasurement(t *testing.T) {
	before := clientSample{
		at: time.Unix(100, 0), records: 50_000,
		used: cpuAccounts{brokers: 10, kernel: 5, compilers: 30, clients: 1, idle: 70},
	}
	after := clientSample{
		at: time.Unix(104, 0), records: 550_000,
		used: cpuAccounts{brokers: 14, kernel: 8, compilers: 31, clients: 3, idle: 71},
	}
	const rest = ", 75 % in the kernel; cores: brokers 1.00, client 0.50, JIT 0.25, idle 0.25"

	for rate, want := range map[int]string{
		0:         "500000 records in 4.0 s, 125000/s, 8.000 broker CPU-s/GB" + rest,
		lightRate: "500000 records in 4.0 s, 125000/s, 0.008 broker CPU ms/record" + rest,
	} {
		if got := (clientRow{rate: rate}).describe(after.since(before)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestGroupThatEndsEarlyFailsRun(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	consumer := clientProgram{output: bufio.NewScanner(strings.NewReader("count 0\ncount 7\nno leader\ncount 9\n")), log: log}

	if n, err := consumer.awaitRead(5); n != 7 || err != nil {
		t.Errorf("got %d, %v; want 7 records", n, err)
	}
	if _, err := consumer.awaitRead(10); err == nil || !strings.Contains(err.Error(), "no leader") {
		t.Errorf("got %v, want an error with the client's log", err)
	}
}
