package combination

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// scene is a job ledger and a census a minute later. It starts with jobs 0 to 2, which are readable at those offsets.
type scene struct {
	jobLedger
	census
}

var sampleLetters = partition{"dlq." + sample.topic, 0}

func newScene() *scene {
	s := &scene{census: census{copies: map[string][]place{}, letters: map[string][]place{}, ended: epoch.Add(time.Minute)}}
	for offset := range int64(3) {
		s.write(offset)
	}
	return s
}

func (s *scene) write(offset int64) {
	id, at := fmt.Sprint(len(s.jobs)), place{sample, offset, offset}
	s.add(&job{write: write{record: record{id, id, id, offset}, partition: sample, outcome: acknowledged, sent: epoch}, latest: at, arrived: epoch})
	s.copies[id] = []place{at}
}

// remove makes a job disappear.
func (s *scene) remove(id string) { delete(s.copies, id); delete(s.letters, id) }

// bury replaces a job with a pending dead letter, which an audit sees.
func (s *scene) bury(id string) {
	s.remove(id)
	s.letters[id] = []place{{sampleLetters, 0, 0}}
	s.check(s.census)
}

func (s *scene) loseFrom(p partition, offset int64, restore bool) {
	s.lose("loss", restore, func(at place) bool { return at.partition == p && at.marker >= offset })
}

func (s *scene) upload() {
	s.uploadedEnds = map[partition]int64{sample: 3}
	s.check(s.census)
}

func (s *scene) transact() { s.jobs[1].transaction, s.jobs[2].transaction = 1, 1 }

// under removes job 0 while a policy is in force that began half a minute after the job.
func under(p policy, change func(*scene)) func(*scene) {
	return func(s *scene) {
		p.topic, p.from = sample.topic, epoch.Add(30*time.Second)
		if s.adopt(p, p.from); change != nil {
			change(s)
		}
		s.remove("0")
	}
}

func TestJobLedger(t *testing.T) {
	delay := func(s *scene) { s.jobs[0].notBefore = epoch.Add(time.Hour) }
	lift := func(s *scene) { s.adopt(policy{topic: sample.topic}, epoch.Add(35*time.Second)) }
	for name, c := range map[string]struct {
		play func(*scene)
		want fault
	}{
		"waiting":                    {func(*scene) {}, ""},
		"gone":                       {func(s *scene) { s.remove("1") }, missing},
		"accepted":                   {func(s *scene) { s.jobs[1].end(byWorker); s.remove("1") }, ""},
		"accepted, kept too briefly": {func(s *scene) { s.jobs[1].end(byWorker); s.jobs[1].keptUntil = s.ended.Add(1); s.remove("1") }, missing},
		"never written":              {func(s *scene) { s.copies["x"] = s.copies["1"] }, phantom},
		"aborted":                    {func(s *scene) { s.jobs[1].outcome = aborted }, phantom},
		"trim undone":                {func(s *scene) { s.jobs[0].trimmedAt = epoch; s.allowTrimmed(map[partition]time.Time{sample: epoch}) }, returned},
		"late trim undone":           {func(s *scene) { s.jobs[0].trimmedAt = s.ended; s.allowTrimmed(map[partition]time.Time{sample: epoch}) }, ""},
		"unknown, seen, gone":        {func(s *scene) { s.jobs[1].outcome = unknown; s.check(s.census); s.remove("1") }, missing},
		"pending":                    {func(s *scene) { s.bury("1") }, ""},
		"letter gone":                {func(s *scene) { s.bury("1"); s.remove("1") }, missing},
		"listed as lost":             {func(s *scene) { s.loseFrom(sample, 2, false); s.remove("2") }, ""},
		"lost but not listed":        {func(s *scene) { s.loseFrom(sample, 2, false); s.remove("1") }, missing},
		"written after the loss":     {func(s *scene) { s.loseFrom(sample, 2, false); s.write(2); s.remove("3") }, missing},
		"letter listed as lost":      {func(s *scene) { s.bury("1"); s.loseFrom(sampleLetters, 0, false); s.remove("1") }, ""},
		"only the original is lost":  {func(s *scene) { s.bury("1"); s.loseFrom(sample, 0, false); s.remove("1") }, missing},
		"not uploaded":               {func(s *scene) { s.bury("1"); s.loseFrom(sampleLetters, 0, true); s.remove("1") }, ""},
		"uploaded, but not its letter": {func(s *scene) {
			s.upload()
			s.bury("1")
			s.loseFrom(sampleLetters, 0, true)
			s.remove("1")
		}, missing},
		"half restored":            {func(s *scene) { s.transact(); s.loseFrom(sample, 2, true); s.remove("2") }, torn},
		"half recovered":           {func(s *scene) { s.transact(); s.loseFrom(sample, 2, false); s.remove("2") }, ""},
		"expired":                  {under(policy{retention: 40 * time.Second}, nil), ""},
		"expired early":            {under(policy{retention: 61 * time.Second, confirmed: true}, nil), missing},
		"expired after its limit":  {under(policy{retention: 40 * time.Second}, lift), missing},
		"expired with consent":     {under(policy{retention: time.Second, confirmed: true}, nil), ""},
		"expired without consent":  {under(policy{retention: time.Second}, nil), missing},
		"delayed job expired":      {under(policy{retention: time.Second, confirmed: true, sparesDelayed: true}, delay), missing},
		"letter expired":           {under(policy{retention: time.Second, confirmed: true}, func(s *scene) { s.letters["0"] = s.copies["0"]; s.check(s.census) }), missing},
		"skipped with consent":     {under(policy{filtered: true, confirmed: true}, nil), ""},
		"skipped without consent":  {under(policy{filtered: true}, nil), missing},
		"skipped after the change": {under(policy{filtered: true}, func(s *scene) { s.jobs[0].arrived = s.ended }), ""},
		"match skipped":            {under(policy{filtered: true, confirmed: true}, func(s *scene) { s.jobs[0].matches = true }), missing},
	} {
		s := newScene()
		c.play(s)
		want := slices.DeleteFunc([]fault{c.want}, func(f fault) bool { return f == "" })
		if got := s.check(s.census); !slices.Equal(faultsOf(got), want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
