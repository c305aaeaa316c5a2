package meta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Record is one step of the metadata log. The types below are all there are.
type Record interface {
	// form is the record's name and the version of its fields.
	form() (name string, version int)
	// apply changes a private copy of an image.
	apply(i *Image) error
}

// ErrNewerRelease marks records that a newer release wrote: not damage, but not to be read.
var ErrNewerRelease = errors.New("written by a newer release")

// id is a topic id in JSON: its 22 characters.
type id kafkaproto.TopicID

// MarshalText spells the id.
func (i id) MarshalText() ([]byte, error) { return []byte(kafkaproto.TopicID(i).String()), nil }

// UnmarshalText reads the spelling.
func (i *id) UnmarshalText(text []byte) error {
	parsed, err := kafkaproto.ParseTopicID(string(text))
	*i = id(parsed)
	return err
}

// partitions are partitions in order of their numbers.
type partitions []Partition

// partitionChange is a partition's new state.
type partitionChange struct {
	Number int32     `json:"partitionId"`
	State  Partition `json:"state"`
}

type (
	// clusterRecord names the cluster: the first record of a log.
	clusterRecord struct {
		ClusterID string `json:"clusterId"`
	}
	// featureRecord finalizes a level; 0 takes it back.
	featureRecord struct {
		Feature
	}
	// nodeRecord registers a broker, or replaces its registration.
	nodeRecord struct {
		Node
	}
	// brokerChangeRecord changes what is to be thought of a broker; it says all of it.
	brokerChangeRecord struct {
		ID       kafkaproto.NodeID `json:"brokerId"`
		Version  int64             `json:"brokerVersion"`
		Fenced   bool              `json:"fenced"`
		Stopping bool              `json:"inControlledShutdown"`
		Vote     VoteWish          `json:"vote,omitempty"`
	}
	// unregisterRecord forgets a broker, but for whose it was. In a snapshot the version is 0.
	unregisterRecord struct {
		ID        kafkaproto.NodeID `json:"brokerId"`
		Version   int64             `json:"brokerVersion"`
		Directory string            `json:"directoryId"`
	}
	// topicRecord makes a topic. In a snapshot it holds the topic's later state.
	topicRecord struct {
		Name       string            `json:"name"`
		ID         id                `json:"topicId"`
		Version    int64             `json:"topicVersion"`
		Partitions partitions        `json:"partitions"`
		Config     map[string]string `json:"config,omitempty"`
		// AutoFailover is the meaning of sluice.two.replica.failover=auto for this topic.
		AutoFailover bool    `json:"autoFailover,omitempty" level:"5"`
		Author       *Author `json:"author,omitempty" level:"6"`
		User         string  `json:"user,omitempty" level:"7"` // whose limit the topic counts towards
		Provisional  bool    `json:"provisional,omitempty" level:"13"`
		// ProducersFrom is the lowest producer id for which Image.HoldsHistoryOf can be true.
		ProducersFrom *kafkaproto.ProducerID `json:"producersFrom,omitempty" level:"13"`
		Removal       *removal.Settings      `json:"removal,omitempty" level:"14"`
		Creation      *creation              `json:"creation,omitempty" level:"14"`
	}
	// viewRecord makes a topic that shows records of another one.
	viewRecord struct {
		Name    string            `json:"name"`
		ID      id                `json:"topicId"`
		Version int64             `json:"topicVersion"`
		Source  id                `json:"sourceId"`
		Config  map[string]string `json:"config"`
		Author  *Author           `json:"author,omitempty" level:"6"`
		User    string            `json:"user,omitempty" level:"7"`
	}
	// partitionsRecord adds partitions to a topic that has First.
	partitionsRecord struct {
		ID         id         `json:"topicId"`
		Version    int64      `json:"topicVersion"`
		First      int32      `json:"firstPartition"`
		Partitions partitions `json:"partitions"`
		User       string     `json:"user,omitempty" level:"7"` // if set, takes over the topic's charge
	}
	// partitionChangeRecord changes the replicas of some partitions of a topic.
	partitionChangeRecord struct {
		ID         id                `json:"topicId"`
		Partitions []partitionChange `json:"partitions"`
	}
	// topicConfigRecord changes a topic's overrides.
	topicConfigRecord struct {
		ID      id                `json:"topicId"`
		Version int64             `json:"topicVersion"`
		Set     map[string]string `json:"set,omitempty"`
		Delete  []string          `json:"delete,omitempty"`
		// Author, if set, replaces the topic's author.
		Author *Author `json:"author,omitempty" level:"6"`
		// Removal, if set, replaces that of the topic.
		Removal *removal.Settings `json:"removal,omitempty" level:"14"`
	}
	// removeTopicRecord deletes a topic.
	removeTopicRecord struct {
		ID      id    `json:"topicId"`
		Version int64 `json:"topicVersion"`
	}
	// brokerConfigRecord changes the dynamic settings of a broker, or with "" of the cluster.
	brokerConfigRecord struct {
		Broker  string            `json:"brokerId"`
		Version int64             `json:"configVersion"`
		Set     map[string]string `json:"set,omitempty"`
		Delete  []string          `json:"delete,omitempty"`
		// FollowAuthor, if set, replaces the author of config.RegistryFollowKey.
		FollowAuthor *Author `json:"followAuthor,omitempty" level:"7"`
		// Removal, if set, replaces that of these settings.
		Removal *removal.Settings `json:"removal,omitempty" level:"14"`
	}
	// producerIDsRecord gives the ids below Next to a broker.
	producerIDsRecord struct {
		Broker kafkaproto.NodeID     `json:"brokerId"`
		Next   kafkaproto.ProducerID `json:"nextProducerId"`
	}
	// imageRecord ends a snapshot: the counters of the image that it holds.
	imageRecord struct {
		Version       int64             `json:"version"`
		FeaturesEpoch int64             `json:"featuresEpoch"`
		NextNode      kafkaproto.NodeID `json:"nextBrokerId,omitempty"`
		Deleted       []id              `json:"deletedTopicIds,omitempty" level:"5"`
	}
)

func (clusterRecord) form() (string, int)         { return "CLUSTER_RECORD", 0 }
func (featureRecord) form() (string, int)         { return "FEATURE_LEVEL_RECORD", 0 }
func (nodeRecord) form() (string, int)            { return "REGISTER_BROKER_RECORD", 1 }
func (brokerChangeRecord) form() (string, int)    { return "BROKER_REGISTRATION_CHANGE_RECORD", 0 }
func (unregisterRecord) form() (string, int)      { return "UNREGISTER_BROKER_RECORD", 0 }
func (topicRecord) form() (string, int)           { return "TOPIC_RECORD", 1 }
func (viewRecord) form() (string, int)            { return "VIEW_RECORD", 0 }
func (partitionsRecord) form() (string, int)      { return "PARTITIONS_RECORD", 1 }
func (partitionChangeRecord) form() (string, int) { return "PARTITION_CHANGE_RECORD", 0 }
func (topicConfigRecord) form() (string, int)     { return "TOPIC_CONFIG_RECORD", 0 }
func (removeTopicRecord) form() (string, int)     { return "REMOVE_TOPIC_RECORD", 0 }
func (brokerConfigRecord) form() (string, int)    { return "BROKER_CONFIG_RECORD", 0 }
func (producerIDsRecord) form() (string, int)     { return "PRODUCER_IDS_RECORD", 0 }
func (imageRecord) form() (string, int)           { return "IMAGE_RECORD", 1 }

// recordType describes one type of record. The fields of an earlier version are a subset of the newest.
type recordType struct {
	levels []feature.Level // the level that introduced each version, indexed by version
	decode func(data []byte) (Record, error)
}

// recordTypes declares every record type, with one feature level per version.
var recordTypes = map[string]recordType{
	"ACCESS_CONTROL_ENTRY_RECORD":        declare[aclRecord](feature.Level4, feature.Level9),
	"REMOVE_ACCESS_CONTROL_ENTRY_RECORD": declare[removeACLRecord](feature.Level4, feature.Level9),

	"CLUSTER_RECORD":                    declare[clusterRecord](feature.Base),
	"FEATURE_LEVEL_RECORD":              declare[featureRecord](feature.Base),
	"REGISTER_BROKER_RECORD":            declare[nodeRecord](feature.Base, feature.Base),
	"BROKER_REGISTRATION_CHANGE_RECORD": declare[brokerChangeRecord](feature.Base),
	"UNREGISTER_BROKER_RECORD":          declare[unregisterRecord](feature.Base),
	"TOPIC_RECORD":                      declare[topicRecord](feature.Base, feature.Base),
	"VIEW_RECORD":                       declare[viewRecord](feature.Base),
	"PARTITIONS_RECORD":                 declare[partitionsRecord](feature.Base, feature.Base),
	"PARTITION_CHANGE_RECORD":           declare[partitionChangeRecord](feature.Base),
	"TOPIC_CONFIG_RECORD":               declare[topicConfigRecord](feature.Base),
	"REMOVE_TOPIC_RECORD":               declare[removeTopicRecord](feature.Base),
	"BROKER_CONFIG_RECORD":              declare[brokerConfigRecord](feature.Base),
	"GROUP_CONFIG_RECORD":               declare[groupConfigRecord](feature.Level3),
	"PRODUCER_IDS_RECORD":               declare[producerIDsRecord](feature.Base),
	"IMAGE_RECORD":                      declare[imageRecord](feature.Base, feature.Base),

	"MIRROR_RECORD":         declare[mirrorRecord](feature.Level5),
	"REMOVE_MIRROR_RECORD":  declare[removeMirrorRecord](feature.Level5),
	"MIRRORED_TOPIC_RECORD": declare[mirroredTopicRecord](feature.Level5),

	"SCRAM_SEED_RECORD":                   declare[scramSeedRecord](feature.Level4),
	"USER_SCRAM_CREDENTIAL_RECORD":        declare[scramRecord](feature.Level4),
	"REMOVE_USER_SCRAM_CREDENTIAL_RECORD": declare[removeScramRecord](feature.Level4),
	"DELEGATION_TOKEN_RECORD":             declare[tokenRecord](feature.Level4),
	"REMOVE_DELEGATION_TOKEN_RECORD":      declare[removeTokenRecord](feature.Level4),

	"REMOTE_OWNER_RECORD":   declare[remoteOwnerRecord](feature.Level6),
	"REMOTE_PURGE_RECORD":   declare[purgeRecord](feature.Level6),
	"BACKUP_RECORD":         declare[backupRecord](feature.Level6),
	"RESTORE_RECORD":        declare[restoreRecord](feature.Level6),
	"RESTORED_TOPIC_RECORD": declare[restoredTopicRecord](feature.Level6),
	"CANCEL_RESTORE_RECORD": declare[cancelRestoreRecord](feature.Level7),
	"TOPIC_RESTORE_RECORD":  declare[topicRestoreRecord](feature.Level12),
	"RESTORE_HOLD_RECORD":   declare[restoreHoldRecord](feature.Level12),

	"CLIENT_QUOTA_RECORD":   declare[quotaRecord](feature.Level5),
	"CLIENT_METRICS_RECORD": declare[clientMetricsRecord](feature.Level5),
	"LIMIT_RECORD":          declare[limitRecord](feature.Level14),

	"SCHEMA_REGISTRY_RECORD": declare[schemasRecord](feature.Level6),
}

func declare[R Record](levels ...feature.Level) recordType {
	return recordType{levels: levels, decode: func(data []byte) (Record, error) {
		var r R
		if err := unmarshal(data, &r); err != nil {
			name, _ := r.form()
			return nil, classify(fmt.Errorf("metadata record %s: %w", name, err))
		}
		return r, nil
	}}
}

// classify marks an error as corruption unless a newer release explains it.
func classify(err error) error {
	if errors.Is(err, ErrNewerRelease) {
		return err
	}
	return kafkaproto.MarkCorrupt(err)
}

// unmarshal is strict: no unknown field, nothing behind the value.
func unmarshal(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		// encoding/json has no error type for an unknown field.
		if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
			return fmt.Errorf("unknown field %.80s: %w", name, ErrNewerRelease)
		}
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("bytes after the record")
	}
	return nil
}

// envelope is a record as it lies on disk.
type envelope struct {
	Type    string          `json:"type"`
	Version int             `json:"version"`
	Data    json.RawMessage `json:"data"`
}

// EncodeRecord gives a record's bytes:
//
//	{"type":"TOPIC_RECORD","version":0,"data":{"name":"orders","topicId":"...", ...}}
func EncodeRecord(r Record) ([]byte, error) {
	name, version := r.form()
	data, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	return json.Marshal(envelope{Type: name, Version: version, Data: data})
}

// DecodeRecord reads what EncodeRecord wrote. The error wraps ErrNewerRelease for a type, version or field
// that this release does not know, and is marked corrupt otherwise.
func DecodeRecord(b []byte) (Record, error) {
	var e envelope
	if err := unmarshal(b, &e); err != nil {
		return nil, classify(fmt.Errorf("metadata record: %w", err))
	}
	if e.Type == "" {
		return nil, kafkaproto.Corruptf("metadata record without a type")
	}
	declared, ok := recordTypes[e.Type]
	if !ok {
		return nil, fmt.Errorf("metadata record of type %.60q: %w", e.Type, ErrNewerRelease)
	}
	if e.Version < 0 || e.Version >= len(declared.levels) {
		return nil, fmt.Errorf("metadata record %s of version %d: %w", e.Type, e.Version, ErrNewerRelease)
	}
	return declared.decode(e.Data)
}
