package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// maxRecords and maxRecordBytes bound a JSON response. Its first record may be larger.
	maxRecords     = 1000
	maxRecordBytes = 8 << 20
	// maxIndented is the size of an answer above which it is streamed without indentation.
	maxIndented = 64 << 10
)

// oneResponse ends a list of versions before the page that would exceed maxRecordBytes. The
// cursor of the previous page continues it.
func oneResponse(pages iter.Seq2[*ask.Answer, error]) iter.Seq2[*ask.Answer, error] {
	return func(yield func(*ask.Answer, error) bool) {
		total := 0
		for a, err := range pages {
			if err != nil {
				yield(nil, err)
				return
			}
			size := 0
			for i := range a.Records {
				size += a.Records[i].Bytes()
			}
			if total > 0 && total+size > maxRecordBytes {
				return
			}
			if total += size; !yield(a, nil) || total >= maxRecordBytes || !a.Unfinished && total > maxRecordBytes/2 {
				return
			}
		}
	}
}

// onePageAtATime frees the memory of each page before it searches for the next.
func onePageAtATime(step func(context.Context, ask.Query) (*ask.Answer, error)) func(context.Context, ask.Query) (*ask.Answer, error) {
	var last *ask.Answer
	return func(ctx context.Context, q ask.Query) (_ *ask.Answer, err error) {
		if last != nil {
			last.Records = nil
		}
		memory.HoldFrom(ctx).Set(0)
		last, err = step(ctx, q)
		return last, err
	}
}

func sayAnswer(w http.ResponseWriter, a *ask.Answer) {
	if a.Bytes() <= maxIndented {
		sayJSON(w, http.StatusOK, "application/json", a)
		return
	}
	streamAnswer(w, "application/json", http.StatusOK, "", a, "\n")
}

func sayFoundProblem(w http.ResponseWriter, p foundProblem) {
	const kind = "application/problem+json"
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	head, err := json.Marshal(p.problem)
	if err != nil || p.Answer.Bytes() <= maxIndented {
		sayJSON(w, p.Status, kind, p)
		return
	}
	streamAnswer(w, kind, p.Status, string(bytes.TrimSuffix(head, []byte("}")))+`,"answer":`, p.Answer, "}\n")
}

func streamAnswer(w http.ResponseWriter, kind string, status int, before string, a *ask.Answer, after string) {
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	out := wording.JSONStream(w)
	if _, err := io.WriteString(out, before); err == nil && a.WriteJSON(out) == nil {
		_, _ = io.WriteString(w, after) // An error means that the client is gone.
	}
}
