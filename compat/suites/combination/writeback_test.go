package combination

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/controller/config"
)

const saveRecords = "consume -e -J --raw --read-committed "

// writeBack saves each topic, and writes its records to a new one with produce -J. The second half of the input arrives just
// after a broker's kill. Each new topic must then have exactly the saved records.
func (w *world) writeBack() {
	var writers []*backWriter
	for _, t := range w.topics {
		if lines := slices.Collect(strings.Lines(w.Sluice(saveRecords + t.name))); len(lines) > 1 {
			writers = append(writers, w.startWriter(t.target(), lines))
		}
	}
	if len(writers) == 0 {
		w.T.Fatal("no topic has records to write back")
	}

	for _, each := range writers {
		w.Await(`"offset"`, saveRecords+each.target.name)
	}

	w.killAnd(func() {
		for _, each := range writers {
			close(each.resume)
		}
	})

	for _, each := range writers {
		each.requireSaved(w)
		w.deleteTopic(each.target.name)
	}
}

// target returns a topic that accepts and stores records as t does, but removes none.
func (t topic) target() topic {
	kept := maps.Clone(t.settings)
	maps.DeleteFunc(kept, func(name, _ string) bool {
		return strings.HasPrefix(name, "retention.") || name == "cleanup.policy" || name == config.ProtectionKey
	})

	return topic{name: t.name + ".saved", settings: kept, replicas: t.replicas}
}

// backWriter is a running produce -J.
type backWriter struct {
	target topic
	lines  []string

	cmd    *process.Cmd
	resume chan struct{} // closing it releases the second half of the lines
	stderr strings.Builder
}

func (w *world) startWriter(target topic, lines []string) *backWriter {
	if validates(target.settings) {
		w.registerSchema(target)
	}
	w.do(fmt.Sprintf("topic create %s -p %d -r %d%s", target.name, partitionCount, target.replicas, target.settings.words("-c ")))

	// The size is below each limit that a seed can draw.
	line := "produce -J --max-message-bytes 4000 " + target.name
	w.log("sluice %s, with %d records", line, len(lines))

	writer := &backWriter{target: target, lines: lines, cmd: w.Command(line), resume: make(chan struct{})}
	first, second := strings.Join(lines[:len(lines)/2], ""), strings.Join(lines[len(lines)/2:], "")
	pause := pausedInput{resume: writer.resume, ended: w.T.Context().Done()}

	writer.cmd.Stdin = io.MultiReader(strings.NewReader(first), pause, strings.NewReader(second))
	writer.cmd.Stderr = &writer.stderr
	w.Must(writer.cmd.Start())

	return writer
}

// pausedInput is an empty reader that blocks until either channel is closed.
type pausedInput struct{ resume, ended <-chan struct{} }

func (p pausedInput) Read([]byte) (int, error) {
	select {
	case <-p.resume:
	case <-p.ended:
	}

	return 0, io.EOF
}

func (bw *backWriter) requireSaved(w *world) {
	if err := bw.cmd.Wait(); err != nil {
		w.T.Fatalf("produce -J to %s: %v: %s", bw.target.name, err, &bw.stderr)
	}

	want := bw.contents(w, bw.lines)
	got := bw.contents(w, slices.Collect(strings.Lines(w.Sluice(saveRecords+bw.target.name))))
	for p := range partitionCount {
		if number := fmt.Sprint(p); !slices.Equal(got[number], want[number]) {
			w.T.Errorf("%s/%d has\n%s\nwant\n%s", bw.target.name, p, strings.Join(got[number], "\n"), strings.Join(want[number], "\n"))
		}
	}
}

// contents returns the lines of each partition, without the fields that the target replaces.
func (bw *backWriter) contents(w *world, lines []string) map[string][]string {
	byPartition := map[string][]string{}
	for _, line := range lines {
		var fields map[string]json.RawMessage
		w.Must(json.Unmarshal([]byte(line), &fields))

		delete(fields, "topic")
		delete(fields, "offset")
		if bw.target.settings["message.timestamp.type"] == "LogAppendTime" {
			delete(fields, "timestamp_ms")
		}

		kept, err := json.Marshal(fields)
		w.Must(err)

		number := string(fields["partition"])
		byPartition[number] = append(byPartition[number], string(kept))
	}

	return byPartition
}
