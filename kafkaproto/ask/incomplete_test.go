package ask

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixedAnswer responds to each request with the same answer.
type fixedAnswer struct{ answer Answer }

func (f fixedAnswer) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &Response{Answer: &f.answer}, nil
}

func TestNoLookupHidesThatANewerRecordMayExist(t *testing.T) {
	for name, other := range map[string]Partition{
		"no leader":        {Partition: 1, Skipped: []Skip{{Range: Range{From: 0, To: -1}}}},
		"unreadable batch": {Partition: 1, Skipped: []Skip{{Range: Range{From: 3, To: 5}}}},
	} {
		answer := Answer{Records: []Record{{Value: []byte("old")}}, Partitions: []Partition{{Partition: 0}, other}}
		answer.SetComplete()
		c, ctx := New(fixedAnswer{answer: answer}), t.Context()

		errs := map[string]error{}
		var newest *Record
		newest, errs["Latest"] = c.Latest(ctx, "t", nil)
		_, errs["Exists"] = c.Exists(ctx, "t", nil)
		_, errs["Find"] = c.Find(ctx, Query{Topic: "t"})
		for _, err := range c.Pages(ctx, Query{Topic: "t"}) {
			errs["Pages"] = err
		}
		for _, err := range c.History(ctx, Query{Topic: "t"}) {
			errs["History"] = err
			break
		}

		for call, err := range errs {
			if !errors.Is(err, ErrIncomplete) {
				t.Errorf("%s: %s returned %v", name, call, err)
			}
		}
		if len(errs) != 5 || newest == nil || string(newest.Value) != "old" {
			t.Errorf("%s: got %v and %+v", name, errs, newest)
		}
	}
}

func TestOpenTransactionLeavesTheCommittedRecord(t *testing.T) {
	answer := Answer{Records: []Record{{Value: []byte("old")}}, Partitions: []Partition{{Undecided: &Range{From: 3, To: 4}}}}
	answer.SetComplete()
	c, ctx := New(fixedAnswer{answer: answer}), t.Context()

	if r, err := c.Latest(ctx, "t", nil); err != nil || string(r.Value) != "old" {
		t.Errorf("Latest returned %+v and %v", r, err)
	}
	if a, err := c.Find(ctx, Query{Topic: "t"}); err != nil || a.Complete {
		t.Errorf("Find returned %+v and %v", a, err)
	}

	versions := 0
	for _, err := range c.History(ctx, Query{Topic: "t"}) {
		if err == nil {
			versions++
		}
	}
	if versions != 1 {
		t.Errorf("History returned %d versions, want 1", versions)
	}
}
