package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/recordjson"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// keylessRun is how many lines without a key and a partition go to one partition.
const keylessRun = 1000

// lineRecord is a record with its topic and partition, and the number of its line.
type lineRecord struct {
	record *kgo.Record
	line   int64
}

// jsonInput turns the lines of produce -J into records that fit their topic. One goroutine at a time uses it.
type jsonInput struct {
	e       *env
	c       *client
	o       *produceFlags
	topic   string // from the command line, or ""
	lines   lineSet
	headers []kgo.RecordHeader
	// registry is nil unless a flag names a schema.
	registry *schemas.Registry

	targets map[string]*jsonTarget
	// source is the topic that the lines name, if the command line has another.
	source string
	// asked has the subjects that warnOfOldDecoding has looked for.
	asked map[string]bool
}

// jsonTarget is a topic that receives records.
type jsonTarget struct {
	partitions int
	encoders   schemas.Encoders
	// sampled is true once its keys were compared with the partitioner.
	sampled bool
}

// check reads a regular file to its end and rewinds it, so that a bad line stores nothing. It leaves a pipe alone.
func (in *jsonInput) check() error {
	file, ok := in.e.stdin.(*os.File)
	if !ok || !isRegularFile(file) {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}

	for next := in.reader(); err == nil; {
		_, err = next()
		err = cmp.Or(in.e.ctx.Err(), err)
	}
	if !errors.Is(err, io.EOF) {
		return err
	}

	_, err = file.Seek(start, io.SeekStart)
	return err
}

// reader returns the function that reads the next selected record, or io.EOF.
func (in *jsonInput) reader() func() (lineRecord, error) {
	r := bufio.NewReader(textfile.NewReader(bufio.NewReaderSize(in.e.stdin, 64<<10)))
	var number int64
	return func() (lineRecord, error) {
		for {
			line, err := readUntil(r, []byte{'\n'})
			if err != nil {
				return lineRecord{}, fmt.Errorf("read the input: %w", err)
			}

			number++
			line = bytes.TrimPrefix(line, []byte("\ufeff")) // In concatenated files, a later line can have the mark.
			if !in.lines.has(number) || len(bytes.TrimSpace(line)) == 0 {
				continue
			}

			record, err := in.record(line, number)
			if err != nil { // Only the text is kept, because a connection's io.EOF must not pass for the end of the input.
				return lineRecord{}, failf(codeOf(err), "line %d: %v", number, err)
			}
			return lineRecord{record, number}, nil
		}
	}
}

func (in *jsonInput) record(line []byte, number int64) (*kgo.Record, error) {
	parsed, err := recordjson.Parse(line)
	if err != nil {
		return nil, failf(exitFailed, "%w", err)
	}

	r := parsed.Record
	origin := r.Topic
	if r.Topic, err = in.topicFor(origin); err != nil {
		return nil, err
	}
	target, err := in.target(r.Topic)
	if err != nil {
		return nil, err
	}

	err = cmp.Or(in.checkDecoding(in.o.encode.key, parsed.KeyDecoded, r, origin), in.checkDecoding(in.o.encode.value, parsed.ValueDecoded, r, origin))
	if err != nil {
		return nil, err
	}
	if err := target.encoders.Encode(in.e.ctx, r); err != nil {
		return nil, failf(exitFailed, "%w", err)
	}

	r.Headers = append(r.Headers, in.headers...)
	return r, in.place(r, target, number)
}

// topicFor rejects the lines of a second topic if all would be merged into one.
func (in *jsonInput) topicFor(named string) (string, error) {
	switch {
	case in.topic == "" && named == "":
		return "", errors.New(`field "topic" is missing, and the command names no topic`)
	case in.topic == "":
		return named, nil
	}

	in.source = cmp.Or(in.source, named)
	if named != "" && named != in.source {
		return "", fmt.Errorf("the input has records of the topics %.250q and %.250q; omit the command's topic to send each to its own",
			in.source, named)
	}
	return in.topic, nil
}

// target never creates a topic, because the default settings and partitions would rarely suit saved records.
func (in *jsonInput) target(topic string) (*jsonTarget, error) {
	if known := in.targets[topic]; known != nil {
		return known, nil
	}

	ctx, cancel := context.WithTimeout(in.e.ctx, in.e.timeout)
	defer cancel()
	details, err := in.c.service().Topics(ctx, topic)
	if err != nil {
		return nil, in.c.explain(err)
	}
	if len(details) != 1 || len(details[0].Partitions) == 0 {
		return nil, failf(exitNotFound, "topic %.250q has no partitions", topic)
	}

	t := &jsonTarget{partitions: len(details[0].Partitions)}
	if in.registry != nil {
		if t.encoders, err = in.registry.Encoders(ctx, topic, in.o.encode.key, in.o.encode.value); err != nil {
			return nil, err
		}
	}
	in.targets[topic] = t
	return t, nil
}

// checkDecoding rejects a part that consume has decoded, unless a flag encodes it again.
func (in *jsonInput) checkDecoding(choice schemas.Choice, decoded bool, r *kgo.Record, origin string) error {
	switch {
	case choice.Schema != "":
	case decoded:
		return fmt.Errorf("the %s was decoded with a schema, so it lacks the stored bytes; save it with sluice consume -J --raw, "+
			"or encode it again with --%s-schema", choice.Part, choice.Part)
	case len(in.asked) < maxSubjectChecks:
		in.warnOfOldDecoding(choice.Part, *choice.Part.Of(r), cmp.Or(origin, r.Topic))
		in.warnOfOldDecoding(choice.Part, *choice.Part.Of(r), r.Topic)
	}
	return nil
}

// warnOfOldDecoding covers the files of releases before 0.11, which did not mark what they had decoded. It only warns,
// because a topic with a subject can also hold plain JSON.
func (in *jsonInput) warnOfOldDecoding(part schemas.Part, data []byte, topic string) {
	subject := part.Subject(topic)
	if in.asked[subject] || !json.Valid(data) {
		return
	}

	in.asked[subject] = true
	if in.e.hasSubject(subject) {
		in.e.warn("subject %s has a schema, but %ss are sent as plain JSON; if they were saved without --raw, add --%s-schema", subject, part, part)
	}
}

// place sets the partition. Without one from the line or from -p, the partitioner chooses it by the key.
func (in *jsonInput) place(r *kgo.Record, t *jsonTarget, number int64) error {
	if in.o.partitionSet {
		r.Partition = in.o.partition
	}

	switch {
	case int(r.Partition) >= t.partitions:
		return failf(exitNotFound, "topic %s has no partition %d; add partitions, or choose them by key with -p -1", r.Topic, r.Partition)
	case r.Partition >= 0:
	case r.Key != nil:
		if !t.sampled {
			t.sampled = true
			if err := in.e.checkPartitioner(in.c, r.Topic, in.o); err != nil {
				return err
			}
		}
		r.Partition = int32(in.o.partitioner.Place(r.Key, t.partitions))
	default:
		r.Partition = int32(number / keylessRun % int64(t.partitions))
	}
	return nil
}
