package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/demo"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// demoMinutes exceeds the test's transaction.max.timeout.ms, after which an open transaction makes a broker unhealthy.
const demoMinutes = 6

func TestDemoStaysHealthy(t *testing.T) {
	isolated(t, func(t *testing.T) {
		overrides := []string{"transaction.max.timeout.ms=300000"}
		for name, value := range demo.Settings() {
			overrides = append(overrides, name+"="+value)
		}
		f := start(t, overrides...)
		shop, err := demo.Start(t.Context(), f.addr, nil, kafkaDialer())
		if err != nil {
			t.Fatal(err)
		}
		defer shop.Close()

		time.Sleep(30 * time.Second)
		checkDemoReplay(t, f)
		if !isolate.Virtual() {
			return
		}

		for minute := range demoMinutes {
			time.Sleep(time.Minute)
			checkDemoHealth(t, f, minute)
		}
		if got := f.ok("", words("txn list")...); !strings.Contains(got, "ledger-writer") || !strings.Contains(got, "Prepared") {
			t.Errorf("no transaction is prepared:\n%s", got)
		}
	})
}

func checkDemoHealth(t *testing.T, f *fixture, minute int) {
	t.Helper()
	var report cluster.HealthReport
	if err := json.Unmarshal([]byte(f.ok("", words("cluster health -o json")...)), &report); err != nil {
		t.Fatal(err)
	}
	for _, warning := range report.Warnings {
		t.Errorf("minute %d: %+v", minute, warning)
	}
}

func checkDemoReplay(t *testing.T, f *fixture) {
	t.Helper()
	const replay = "queue replay invoices --since 1h -o json"

	// The second replay finds that the demo has run the jobs again and has stopped its worker.
	for range 2 {
		var moves []groups.Move
		if err := json.Unmarshal([]byte(f.ok("", words(replay)...)), &moves); err != nil {
			t.Fatal(err)
		}
		if len(moves) != 1 || moves[0].From != 10 || moves[0].To != 0 {
			t.Fatalf("the replay moves the queue by %+v, want from 10 to 0", moves)
		}
		time.Sleep(15 * time.Second)
	}

	if got := f.ok("", words("redrive emails --list")...); !strings.Contains(got, "emails/") {
		t.Errorf("no dead letter is pending:\n%s", got)
	}
}
