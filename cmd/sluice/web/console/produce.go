package console

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/partitioning"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// draft is the initial content of the produce form.
type draft struct {
	source                                     ask.Record
	key, value, headers                        string
	keyEncoding, valueEncoding, headerEncoding ask.Encoding
}

func newDraft(source ask.Record) *draft {
	d := &draft{source: source, headerEncoding: ask.Text}
	d.key, d.keyEncoding = editable(source.Key, "\r\n")
	d.value, d.valueEncoding = editable(source.Value, "\r")
	for _, h := range source.Headers {
		if _, encoding := editable(h.Value, "\r\n"); encoding != ask.Text {
			d.headerEncoding = encoding
		}
	}
	var lines []string
	for _, h := range source.Headers {
		value, _ := d.headerEncoding.Encode(h.Value)
		lines = append(lines, strings.ReplaceAll(visible(h.Key), "\r", `\r`)+"="+value)
	}
	d.headers = strings.Join(lines, "\n")
	return d
}

func produce(r *request) (*dialog, error) {
	d, tombstone := newDraft(ask.Record{}), ""
	if r.has("source") {
		source, err := r.recordAt("source", true)
		if err != nil {
			return nil, err
		}
		if source.Bytes() > inFull.bytes {
			return nil, invalid("the record exceeds 1 MiB; download it and use sluice produce")
		}
		if d = newDraft(source.Record); source.Value == nil {
			tombstone = "on"
		}
	}
	key, value, headers := encodingField("key-encoding", "Encoding", d.keyEncoding),
		encodingField("value-encoding", "Encoding", d.valueEncoding), encodingField("header-encoding", "Encoding", d.headerEncoding)
	key.Beside, value.Beside, headers.Beside = true, true, true
	keyText := field{Name: "key", Label: "Key", Value: d.key, Mono: true, Example: "null"}
	valueText := field{Name: "value", Label: "Value", Value: d.value, Type: textarea}
	if err := r.require(r.topic(), topics.Writing); err != nil { // Another registry does not know the user's permissions.
		return nil, err
	}
	partition := field{Name: "partition", Label: "Partition", Type: numeric, Example: "Chosen by key"}
	if r.has("source") {
		partition.Example = r.get("source") + ", unless the key changes"
	}
	messages := slices.Concat(offerSchemas(r, d, schemas.Key, &keyText, &key), offerSchemas(r, d, schemas.Value, &valueText, &value))
	fields := slices.Concat([]field{keyText, key, valueText, value}, messages, []field{
		{Name: "headers", Label: "Headers", Value: d.headers, Type: textarea, Help: "One name=value per line."}, headers,
		partition,
		{Name: "partitioner", Label: "Place keys like", Beside: true, Choices: append([]choice{{"", "Default"}}, choices(partitioning.Names()...)...)},
		{Name: "tombstone", Label: "Tombstone", Value: tombstone, Type: checkbox, Help: "A null value deletes the key from a compacted topic."},
	})
	return &dialog{title: "Produce record", back: r.topicLink(), fields: fields, plan: func() (*change, error) { return d.plan(r) }}, nil
}

// plan has a preview only if the record may not replace the value of its key.
func (d *draft) plan(r *request) (*change, error) {
	rec, err := d.record(r)
	if err != nil {
		return nil, err
	}
	keepsKey := r.has("source") && (rec.Key == nil) == (d.source.Key == nil) && bytes.Equal(rec.Key, d.source.Key)
	if keepsKey && rec.Partition < 0 && !r.has("partitioner") {
		rec.Partition = d.source.ID.Partition
	}

	warnings, err := place(r, rec)
	if err != nil {
		return nil, err
	}

	c := &change{warning: warningText(warnings)}
	c.apply = func() error {
		err := records.Produce(r.ctx, r.client, rec)
		c.done = fmt.Sprintf("Produced to partition %d at offset %d.", rec.Partition, rec.Offset)
		return err
	}
	return c, unchanged(r, c, "topic", fmt.Sprint(rec.Partition, len(warnings))) // Writes change the sample in a warning.
}

// place chooses the partition of a record by its key, unless it has one.
func place(r *request, rec *kgo.Record) (warnings []string, err error) {
	partitioner, err := partitioning.Named("partitioner", r.get("partitioner"))
	if err != nil || rec.Key == nil {
		return nil, err
	}
	details, err := r.client.Topics(r.ctx, rec.Topic)
	if err != nil {
		return nil, err
	}

	found, err := partitioner.Judge(r.ctx, r.client, rec)
	if err != nil {
		return nil, err
	}
	partitioner.Assign([]*kgo.Record{rec}, len(details[0].Partitions))
	if found.Text != "" {
		warnings = []string{found.Text}
	}
	return warnings, found.Refusal("under Place keys like, choose %s")
}

// tombstoneNotices warns if the latest record of a key is a tombstone that has left a value in another partition.
func tombstoneNotices(r *request, latest *ask.Record) []block {
	if !latest.Tombstone() || latest.Key == nil {
		return nil
	}

	tombstone := &kgo.Record{Topic: r.topic(), Key: latest.Key, Partition: latest.ID.Partition}
	found, err := partitioning.Partitioner{}.Judge(r.ctx, r.client, tombstone)
	if err != nil || found.Text == "" {
		return nil
	}
	return []block{notice{warn, "The key may not be deleted.", sentence(found.Text)}}
}

// record reads the form. An unedited key or header list is copied from the source, which keeps null and empty apart.
func (d *draft) record(r *request) (*kgo.Record, error) {
	partition, partitionErr := r.integer("partition", -1, 0, math.MaxInt32)
	rec := &kgo.Record{Topic: r.topic(), Partition: int32(partition)}
	var keyErr, valueErr, headersErr error
	if r.has("key") {
		rec.Key, keyErr = r.partBytes(schemas.Key, r.get("key"))
	} else if d.key == "" {
		rec.Key = d.source.Key
	}
	if !r.has("tombstone") {
		rec.Value, valueErr = r.partBytes(schemas.Value, r.multiline("value"))
	} else if r.has("value") {
		valueErr = invalid("a tombstone cannot have a value")
	}
	rec.Headers, headersErr = d.recordHeaders(r)
	if err := cmp.Or(keyErr, valueErr, headersErr, partitionErr); err != nil {
		return nil, err
	}
	encoders, err := r.decoder.Registry().Encoders(r.ctx, rec.Topic, r.schemaChoice(schemas.Key), r.schemaChoice(schemas.Value))
	if err != nil {
		return nil, err
	}
	return rec, encoders.Encode(r.ctx, rec)
}

func (d *draft) recordHeaders(r *request) (headers []kgo.RecordHeader, err error) {
	if r.multiline("headers") == d.headers && r.get("header-encoding") == string(d.headerEncoding) {
		for _, h := range d.source.Headers {
			headers = append(headers, kgo.RecordHeader(h))
		}
		return headers, nil
	}
	pairs, err := r.pairs("headers")
	for _, p := range pairs {
		value, err := r.encoded("header "+p.Name, p.Value, "header-encoding")
		if err != nil {
			return nil, err
		}
		headers = append(headers, kgo.RecordHeader{Key: p.Name, Value: value})
	}
	return headers, err
}
