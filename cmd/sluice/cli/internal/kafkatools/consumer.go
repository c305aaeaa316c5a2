package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

const consumerFlags = connectionFlags + ` topic= include= group= partition= offset= from-beginning max-messages= timeout-ms=
	isolation-level= command-property=* formatter-property=* formatter= key-deserializer= value-deserializer=
	whitelist>include consumer.config>command-config consumer-property>command-property property>formatter-property`

// topicPollInterval separates the searches for a topic that does not exist yet.
const topicPollInterval = 200 * time.Millisecond

// consumption is a command line of sluice consume, without the topic.
type consumption struct {
	to     Connection
	args   []string
	start  string
	limit  int64 // negative without --max-messages
	idle   time.Duration
	format recordFormat
}

func consume(c *call) error {
	source, err := c.oneOf("topic", "include")
	if err != nil {
		return err
	}
	job, err := c.consumption()
	if err != nil {
		return err
	}

	printed := 0
	records := Records{Idle: job.idle, Format: func(b []byte, _ *kgo.FetchPartition, r *kgo.Record) []byte {
		printed++
		return job.format.append(b, r)
	}}
	found, err := c.awaitTopic(&job)
	if err == nil && found && job.limit != 0 {
		err = c.Command(job.to, append(job.args, "--offset="+job.start, "--", c.get(source)), records)
	}
	c.Sayf("Processed a total of %d messages", printed)
	return err
}

func (c *call) consumption() (job consumption, err error) {
	properties, err := c.properties()
	if err != nil {
		return job, err
	}
	if job.format, err = c.recordFormat(); err != nil {
		return job, err
	}
	if job.limit, err = c.number("max-messages", 32, -1); err != nil {
		return job, err
	}
	if c.has("timeout-ms") && !strings.HasPrefix(c.get("timeout-ms"), "-") {
		if job.idle, err = millis("--timeout-ms", c.get("timeout-ms")); err != nil {
			return job, err
		}
	}
	if job.start, err = c.start(take(properties, "auto.offset.reset")); err != nil {
		return job, err
	}

	group := take(properties, "group.id")
	if c.has("group") && group != "" && group != c.get("group") {
		return job, usagef("--group and the property group.id differ")
	}
	group = cmp.Or(c.get("group"), group)
	if commits := take(properties, "enable.auto.commit"); group != "" && strings.EqualFold(commits, "false") {
		return job, usagef("enable.auto.commit=false is not supported with a group")
	}

	job.args = []string{"consume", "--raw", "--group=" + group, fmt.Sprint("--num=", max(job.limit, 0)), fmt.Sprint("--regex=", c.has("include"))}
	if c.has("partition") {
		job.args = append(job.args, "--partition="+c.get("partition"))
	}
	if c.has("isolation-level") {
		properties["isolation.level"] = c.get("isolation-level")
	}
	job.to, err = c.connection(properties)
	if job.to.Properties["isolation.level"] == "" {
		job.args = append(job.args, "--read-uncommitted")
	}
	return job, err
}

// start returns the offset for sluice consume. reset is the property auto.offset.reset.
func (c *call) start(reset string) (string, error) {
	switch {
	case c.has("offset") && (!c.has("partition") || c.has("from-beginning")):
		return "", usagef("--offset needs --partition, and excludes --from-beginning")
	case c.has("offset"):
		reset = c.get("offset")
		if _, err := strconv.ParseUint(reset, 10, 63); err == nil {
			return reset, nil
		}
	case c.has("from-beginning") && reset != "" && reset != "earliest":
		return "", usagef("--from-beginning contradicts auto.offset.reset=%s", reset)
	case c.has("from-beginning"):
		reset = "earliest"
	}

	switch strings.ToLower(reset) {
	case "earliest":
		return "start", nil
	case "latest", "":
		return "end", nil
	}
	return "", usagef("the start %q is not supported: use earliest, latest, or an offset with --offset", reset)
}

// awaitTopic waits for the topic, which Kafka's consumer asks the broker to create. It reports false after --timeout-ms.
func (c *call) awaitTopic(job *consumption) (found bool, err error) {
	to := job.to
	var expired <-chan time.Time
	if job.idle > 0 {
		expired = time.After(job.idle)
		to.Timeout = min(to.Timeout, max(job.idle, time.Second))
	}

	err = c.Admin(to, func(_ context.Context, cl *ops.Client) error {
		for {
			ctx, cancel := context.WithTimeout(c.ctx, job.to.Timeout)
			found, err = ops.Get(ctx, cl, func(cl *ops.Client) (bool, error) { return c.topicExists(ctx, cl) })
			cancel()
			if found || err != nil {
				return err
			}

			if job.start == "end" { // All records of the new topic are later than this command's start.
				job.start = "start"
			}
			select {
			case <-time.After(topicPollInterval):
			case <-expired:
				return nil
			case <-c.ctx.Done():
				return c.ctx.Err()
			}
		}
	})
	return found, err
}

func (c *call) topicExists(ctx context.Context, cl *ops.Client) (bool, error) {
	req := kmsg.NewPtrMetadataRequest()
	pattern, err := topics.Compile(c.all("include")...)
	if err != nil {
		return false, err
	}
	if c.has("topic") {
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(c.get("topic"))}}
		req.AllowAutoTopicCreation = true
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}

	var present []topics.Topic
	for _, t := range resp.Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.LeaderNotAvailable):
		case err != nil:
			return false, ops.Explain("topic "+c.get("topic"), err, "")
		case t.Topic != nil && (c.has("topic") || !t.IsInternal):
			present = append(present, topics.Topic{Name: *t.Topic})
		}
	}
	return len(pattern.Select(present)) > 0, nil
}

// recordFormat is the format of Kafka's DefaultMessageFormatter.
type recordFormat struct {
	timestamp, partition, offset, headers, key, value bool
	betweenFields, betweenHeaders, afterRecord, null  string
}

func (c *call) recordFormat() (recordFormat, error) {
	given, err := c.pairs("formatter-property")
	if err != nil {
		return recordFormat{}, err
	}

	p := formatProperties(given)
	f := recordFormat{
		timestamp: p.isTrue("print.timestamp", "false"), partition: p.isTrue("print.partition", "false"),
		offset: p.isTrue("print.offset", "false"), headers: p.isTrue("print.headers", "false"),
		key: p.isTrue("print.key", "false"), value: p.isTrue("print.value", "true"),
		betweenFields: p.text("key.separator", "\t"), betweenHeaders: p.text("headers.separator", ","),
		afterRecord: p.text("line.separator", "\n"), null: p.text("null.literal", "null"),
	}

	// These classes print the stored bytes.
	plain := []string{
		"", "org.apache.kafka.common.serialization.StringDeserializer",
		"kafka.tools.DefaultMessageFormatter", "org.apache.kafka.tools.consumer.DefaultMessageFormatter",
	}
	for _, class := range []string{
		c.get("formatter"), c.get("key-deserializer"), c.get("value-deserializer"), p.text("key.deserializer", ""), p.text("value.deserializer", ""),
	} {
		if !slices.Contains(plain, class) {
			return f, usagef("the class %s is not supported", class)
		}
	}
	return f, p.unread()
}

func (f recordFormat) append(b []byte, r *kgo.Record) []byte {
	var fields []string
	if f.timestamp {
		kind := "CreateTime"
		if r.Attrs.TimestampType() == 1 {
			kind = "LogAppendTime"
		}
		fields = append(fields, fmt.Sprint(kind, ":", r.Timestamp.UnixMilli()))
	}
	if f.partition {
		fields = append(fields, fmt.Sprint("Partition:", r.Partition))
	}
	if f.offset {
		fields = append(fields, fmt.Sprint("Offset:", r.Offset))
	}
	if f.headers {
		var pairs []string
		for _, h := range r.Headers {
			pairs = append(pairs, h.Key+":"+f.text(h.Value))
		}
		fields = append(fields, cmp.Or(strings.Join(pairs, f.betweenHeaders), "NO_HEADERS"))
	}
	if f.key {
		fields = append(fields, f.text(r.Key))
	}
	if f.value {
		fields = append(fields, f.text(r.Value))
	}

	if len(fields) == 0 {
		return b
	}
	return append(append(b, strings.Join(fields, f.betweenFields)...), f.afterRecord...)
}

func (f recordFormat) text(field []byte) string {
	if field == nil {
		return f.null
	}
	return string(field)
}
