package mirror

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestDecide(t *testing.T) {
	open := []transaction{{Producer: 1}, {Producer: 1, Partition: 1}, {Producer: 2}}
	for _, c := range []struct {
		twoPhase            bool
		commit, abort, want string
	}{
		{false, "", "", "[] <nil>"},
		{true, "", "", `may be prepared: "pay" (producer 1, epoch 0), producer 2 (epoch 0);`},
		{true, "pay", "", "may be prepared: producer 2"},
		{true, "pay", "2", "[1] <nil>"},
		{true, "2", "*", "[2] <nil>"},
		{true, "pay", "1 *", "both to commit and to abort"},
		{true, "pai", "*", "no open transaction"},
		{false, "3", "", "no open transaction"},
		{true, "*", "", "no open transaction"},
	} {
		facts := meta.MirrorFacts{TwoPhase: c.twoPhase, Producers: map[string]int64{"pay": 1}}
		got := fmt.Sprint(decide(open, facts, &mirrors.Request{Commit: strings.Fields(c.commit), Abort: strings.Fields(c.abort)}))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestLossesReportSplitTransactions(t *testing.T) {
	open := transaction{Topic: "a", Producer: 1, Epoch: 3, First: 7, LastMs: 100}
	for other, want := range map[transaction]bool{
		{Topic: "b", Producer: 1, Epoch: 3, First: -1, LastMs: 101}: true,
		{Topic: "b", Producer: 1, Epoch: 4, First: -1, LastMs: 50}:  true,
		{Topic: "b", Producer: 1, Epoch: 3, First: -1, LastMs: 50}:  false,
		{Topic: "b", Producer: 2, Epoch: 4, First: -1, LastMs: 101}: false,
	} {
		found := losses(&meta.Mirror{}, report{Transactions: []transaction{open, other}})
		if len(found) != 1 || strings.Contains(found[0].Text, "may be split, because the source had ended it in b-0") != want {
			t.Errorf("with %+v: %v", other, found)
		}
	}
}

func TestStoredReportIsBoundedUTF8(t *testing.T) {
	var found notes
	for range maxReportBytes / 1000 {
		found.warnf("t", "\xff", "%s", strings.Repeat("x", 1000))
	}
	kept := reportOf(found, nil)
	encoded, err := json.Marshal(kept)
	check(t, err)
	want := fmt.Sprint(len(found)-len(kept)+1, " more notes")
	if last := kept[len(kept)-1].Text; !strings.HasPrefix(last, want) || kept[0].Group != "?" || len(encoded) > maxReportBytes*101/100 {
		t.Errorf("kept %d bytes with the group %q, and the last note is %.40q", len(encoded), kept[0].Group, last)
	}
}
