package ask

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Answer is what was found, and what that rests on.
type Answer struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id"`
	// Field is what was compared: "key", or "header:<name>". Empty when one offset was asked for.
	Field string `json:"field,omitempty"`
	// Complete: nothing that was asked for was left out. Without records it proves that there are none.
	Complete bool `json:"complete"`
	// Records are the newest first: within a partition by offset, between partitions by timestamp.
	Records    []Record    `json:"records"`
	Partitions []Partition `json:"partitions"`
	// Unfinished: the time for one request was over. Next says where to go on.
	Unfinished bool `json:"unfinished,omitempty"`
	// Next, given back as Query.Next, goes on behind the last record: there may be older ones.
	Next string `json:"next,omitempty"`

	// Files is the result of Query.Files.
	Files *FileResult `json:"files,omitempty"`
}

// Partition is what an answer rests on in one partition.
type Partition struct {
	Partition int32 `json:"partition"`
	// Broker is who has answered: the leader, or a Follower when there is none. -1: nobody.
	Broker   kafkaproto.NodeID `json:"broker"`
	Follower bool              `json:"follower,omitempty"`
	// LogStart and HighWatermark bound the records that there are, LastStable those of decided transactions.
	LogStart      kafkaproto.Offset `json:"log_start"`
	HighWatermark kafkaproto.Offset `json:"high_watermark"`
	LastStable    kafkaproto.Offset `json:"last_stable"`
	// Indexed are the offsets that an index vouches for, Scanned those whose records were read one by one.
	Indexed []Range `json:"indexed"`
	Scanned []Range `json:"scanned"`
	// Skipped are those that were not looked at although they were asked for.
	Skipped []Skip `json:"skipped"`
	// Undecided is where a record stands that was asked for and that readers do not see yet: in a transaction that is
	// open, or behind the beginning of one.
	Undecided *Range `json:"undecided,omitempty"`
	// Note says why a record that was asked for by its offset is not there.
	Note string `json:"note,omitempty"`
}

// Range is the offsets from From up to, not including, To.
type Range struct {
	From kafkaproto.Offset `json:"from"`
	To   kafkaproto.Offset `json:"to"`
}

// Skip is a range that was not looked at. A To of -1 means that nobody knows where it ends.
type Skip struct {
	Range
	Reason string `json:"reason"`
}

// Record is one record, and where it lies.
type Record struct {
	ID          ID
	Topic       string
	LeaderEpoch kafkaproto.LeaderEpoch
	Timestamp   int64 // milliseconds since 1970; -1 for none
	AppendTime  bool  // the timestamp is the broker's (LogAppendTime)
	Key, Value  []byte
	Headers     []Header
	// ValueBytes is the value's size, -1 for null, also when the value was not asked for.
	ValueBytes int
	Location   Location

	keyAs, valueAs Encoding
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte
}

// Location is where a record lies on disk.
type Location struct {
	Broker kafkaproto.NodeID `json:"broker"`
	// Segment is the file's name in the partition's directory, Position that of the record's batch in it.
	Segment  string `json:"segment"`
	Position int64  `json:"position"`
	// BatchBytes is the batch's size, Index the record's place in it.
	BatchBytes int `json:"batch_bytes"`
	Index      int `json:"index"`
}

// Tombstone reports whether the record says that its key was deleted.
func (r *Record) Tombstone() bool { return r.ValueBytes < 0 }

// EncodeAs chooses how JSON spells keys and values; headers are always Auto.
func (a *Answer) EncodeAs(key, value Encoding) {
	for i := range a.Records {
		a.Records[i].keyAs, a.Records[i].valueAs = key, value
	}
}

// recordJSON has the fields of `sluice consume -o json` under their names there.
type recordJSON struct {
	ID            string                 `json:"id"`
	Topic         string                 `json:"topic"`
	Partition     int32                  `json:"partition"`
	Offset        kafkaproto.Offset      `json:"offset"`
	LeaderEpoch   kafkaproto.LeaderEpoch `json:"leader_epoch"`
	Timestamp     int64                  `json:"timestamp_ms"`
	TimestampType string                 `json:"timestamp_type"`
	Key           *string                `json:"key"`
	KeyEncoding   Encoding               `json:"key_encoding,omitempty"`
	Value         *string                `json:"value"`
	ValueEncoding Encoding               `json:"value_encoding,omitempty"`
	ValueBytes    int                    `json:"value_bytes"`
	Headers       []headerJSON           `json:"headers"`
	Location      Location               `json:"location"`
}

type headerJSON struct {
	Key           string   `json:"key"`
	KeyBytes      []byte   `json:"key_base64,omitempty"` // only for a key that is not UTF-8, which Key cannot hold
	Value         *string  `json:"value"`
	ValueEncoding Encoding `json:"value_encoding,omitempty"`
}

// MarshalJSON writes bytes as text where they are UTF-8, else as base64, unless EncodeAs has chosen.
func (r Record) MarshalJSON() ([]byte, error) { return json.Marshal(r.toJSON()) }

func (r *Record) toJSON() recordJSON {
	j := recordJSON{
		ID: r.ID.String(), Topic: r.Topic, Partition: r.ID.Partition, Offset: r.ID.Offset,
		LeaderEpoch: r.LeaderEpoch, Timestamp: r.Timestamp, TimestampType: "create",
		ValueBytes: r.ValueBytes, Headers: []headerJSON{}, Location: r.Location,
	}
	if r.AppendTime {
		j.TimestampType = "append"
	}
	j.Key, j.KeyEncoding = toJSON(r.Key, r.keyAs)
	j.Value, j.ValueEncoding = toJSON(r.Value, r.valueAs)
	for _, h := range r.Headers {
		text, as := toJSON(h.Value, Auto)
		header := headerJSON{Key: h.Key, Value: text, ValueEncoding: as}
		if !utf8.ValidString(h.Key) {
			header.KeyBytes = []byte(h.Key)
		}
		j.Headers = append(j.Headers, header)
	}
	return j
}

// toJSON names the encoding where it is not plain text.
func toJSON(b []byte, as Encoding) (*string, Encoding) {
	if b == nil {
		return nil, ""
	}
	text, as := as.Encode(b)
	if as == Text {
		as = ""
	}
	return &text, as
}

func fromJSON(text *string, as Encoding) ([]byte, error) {
	if text == nil {
		return nil, nil
	}
	return as.Decode(*text)
}

// UnmarshalJSON reads what MarshalJSON writes.
func (r *Record) UnmarshalJSON(b []byte) error {
	var j recordJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	return r.fromJSON(&j)
}

func (r *Record) fromJSON(j *recordJSON) error {
	id, err := ParseID(j.ID)
	if err != nil {
		return err
	}
	*r = Record{
		ID: id, Topic: j.Topic, LeaderEpoch: j.LeaderEpoch, Timestamp: j.Timestamp,
		AppendTime: j.TimestampType == "append", ValueBytes: j.ValueBytes, Location: j.Location,
	}
	if r.Key, err = fromJSON(j.Key, j.KeyEncoding); err != nil {
		return fmt.Errorf("key of %s: %w", j.ID, err)
	}
	if r.Value, err = fromJSON(j.Value, j.ValueEncoding); err != nil {
		return fmt.Errorf("value of %s: %w", j.ID, err)
	}
	for _, h := range j.Headers {
		value, err := fromJSON(h.Value, h.ValueEncoding)
		if err != nil {
			return fmt.Errorf("header %s of %s: %w", h.Key, j.ID, err)
		}
		if h.KeyBytes != nil {
			h.Key = string(h.KeyBytes)
		}
		r.Headers = append(r.Headers, Header{h.Key, value})
	}
	return nil
}
