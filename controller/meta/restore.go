package meta

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/salvage"
)

// Restore is the state of a restore from object storage. A value in an image never changes.
type Restore struct {
	// Version rises by one with every ChangeRestore.
	Version int64 `json:"restoreVersion"`
	restore.Status
	// Series is that of the backup. Until the prefix is fenced, a newer backup replaces it unless Pinned is true.
	Series  string   `json:"series"`
	Pinned  bool     `json:"pinned,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
	// Author is the client whose permissions apply to everything that is restored.
	Author *Author `json:"author,omitempty"`
	// ClaimUntilMs is the time until which the controller may take the prefix from another cluster. Only a client sets it.
	ClaimUntilMs int64 `json:"claimUntilMs,omitempty"`
	// Inherited is the sequence number of the last backup that another cluster wrote in the series.
	Inherited int64 `json:"inherited,omitempty"`
	// OwnUsers are the users of the backup that this cluster had before. They get no credential of the backup.
	OwnUsers []string `json:"ownUsers,omitempty"`
	// Loaded counts the records of the backup that have been processed.
	Loaded int `json:"loaded,omitempty"`
	// AcceptLoss is the operator's consent to leave out uploaded records.
	AcceptLoss bool `json:"acceptLoss,omitempty" level:"7"`
	// Cancelling is true once an operator has cancelled the restore. It then takes no further step.
	Cancelling bool `json:"cancelling,omitempty" level:"7"`
}

// RestoredTopic fixes how the replicas of a topic start, so that all of them agree whatever reaches the bucket later.
type RestoredTopic struct {
	Name string `json:"name"`
	// Settings are added to the topic's own.
	Settings map[string]string `json:"settings,omitempty"`
	Seeds    []Seed            `json:"seeds"`
}

// Seed is the initial state of one partition's replicas.
type Seed struct {
	Term uint64 `json:"term"`
	// Manifest is the name of the manifest, or "" for an empty partition. The fields below repeat its content.
	Manifest   string            `json:"manifest,omitempty"`
	CRC        uint32            `json:"crc,omitempty"`
	Start      kafkaproto.Offset `json:"start,omitempty"`
	End        kafkaproto.Offset `json:"end,omitempty"`
	UploadedMs int64             `json:"uploadedMs,omitempty"`
	// Reused counts the offsets before End that were written after a later restore or recovery. The backup's positions
	// refer to the lost records that had these offsets.
	Reused kafkaproto.Offset `json:"reused,omitempty"`
}

// ChangeRestore starts a restore, or takes its next step. Its result is BackupChanged.
type ChangeRestore struct {
	Next Restore
	// Topics precede the records of their topics. A topic without an entry is not restored.
	Topics []RestoredTopic
	// Records are encoded records of a backup. A user, quota, limit or setting that the cluster has already is kept.
	Records []string
	// NextProducerID is the lowest id that is issued afterwards.
	NextProducerID kafkaproto.ProducerID
	// Cancel removes a restore that is cancelling, with its topics and schemas.
	Cancel bool `level:"7"`
}

func (ChangeRestore) command() {}

// Restore returns the restore that is running or has finished, or nil.
func (i *Image) Restore() *Restore { return i.backups.restore }

// Restoring reports whether a restore is running. No topic other than an internal one is served meanwhile.
func (i *Image) Restoring() bool {
	return i.backups.restore != nil && i.backups.restore.Stage != restore.Done
}

// RestoredTopics yields the topics of the restore in the order of their names, even those that were deleted since.
func (i *Image) RestoredTopics() iter.Seq[*RestoredTopic] { return treeAll(i.backups.topics) }

// RestoredTopic returns one of RestoredTopics, or nil.
func (i *Image) RestoredTopic(name string) *RestoredTopic {
	t, _ := treeGet(i.backups.topics, name)
	return t
}

// CheckEmpty fails unless a restore may start in the cluster. Users, ACLs and settings may exist, because the
// administrator needs them to connect.
func (i *Image) CheckEmpty() error {
	has := ""
	for t := range i.Topics() {
		if !t.Internal {
			has = "the topic " + t.Name
			break
		}
	}
	switch _, _, schemaBytes := i.Schemas().Size(); {
	case has != "":
	case schemaBytes > 0:
		has = "schemas"
	case treeLen(i.mirrors.byName) > 0:
		has = "a mirror"
	case len(i.RunningTopicRestores()) > 0:
		has = "a running restore of a topic"
	default:
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "the cluster is not empty: it has %s; a restore needs a new cluster", has)
}

type (
	// restoreRecord replaces the state of the restore.
	restoreRecord struct{ Restore }
	// restoredTopicRecord creates or replaces the seeds of a topic.
	restoredTopicRecord struct{ RestoredTopic }
	// cancelRestoreRecord removes the restore, its topics and its schemas.
	cancelRestoreRecord struct{}
)

func (restoreRecord) form() (string, int)       { return "RESTORE_RECORD", 0 }
func (restoredTopicRecord) form() (string, int) { return "RESTORED_TOPIC_RECORD", 0 }
func (cancelRestoreRecord) form() (string, int) { return "CANCEL_RESTORE_RECORD", 0 }

var restoreStages = []restore.Stage{restore.Fencing, restore.Loading, restore.Seeding, restore.Done}

func (r restoreRecord) apply(i *Image) error {
	if !slices.Contains(restoreStages, r.Stage) {
		return fmt.Errorf("unknown restore stage %.20q", r.Stage)
	}
	i.backups.restore = &r.Restore
	return nil
}

func (r restoredTopicRecord) apply(i *Image) error {
	if len(r.Seeds) == 0 {
		return fmt.Errorf("restored topic %.260q has no partitions", r.Name)
	}
	i.backups.topics = treeSet(i.backups.topics, r.Name, &r.RestoredTopic)
	return nil
}

// apply leaves no tombstones and schedules no purge, because the next restore creates the same topics.
func (cancelRestoreRecord) apply(i *Image) error {
	if !i.Restoring() {
		return errors.New("no restore is running")
	}
	topics, tombstones := slices.Collect(i.Topics()), i.tombstones
	for _, views := range []bool{true, false} {
		for _, t := range topics {
			if t.Internal || t.IsView() != views {
				continue
			}
			if err := (removeTopicRecord{ID: id(t.ID), Version: t.Version + 1}).apply(i); err != nil {
				return err
			}
		}
	}
	i.tombstones, i.schemas = tombstones, nil
	i.backups.restore, i.backups.topics = nil, newTree[string, *RestoredTopic]()
	return nil
}

// checkRestoring rejects the commands that could collide with the backup while a restore is running.
func (i *Image) checkRestoring(c Command) error {
	if !i.Restoring() {
		return nil
	}
	collides := false
	switch c := c.(type) {
	case CreateTopics:
		collides = slices.ContainsFunc(c.Topics, func(t NewTopic) bool { return !IsInternal(t.Name) })
	case DeleteTopics:
		collides = len(c.Topics) > 0
	case CreatePartitions, ChangeSchemas, ChangeMirror, ChangeTopicRestore:
		collides = true
	}
	if !collides {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "The cluster is being restored from object storage. Try again when the restore has finished.")
}

func (e *execution) changeRestore(c ChangeRestore) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level6, "A restore"); err != nil {
		return nil, err
	}
	old, next := cmp.Or(e.image.Restore(), new(Restore)), c.Next
	step := slices.Index(restoreStages, next.Stage) - slices.Index(restoreStages, old.Stage)
	switch {
	case next.Version != old.Version+1 || old.Stage == restore.Done:
		return nil, kafkaproto.Faultf(kerr.InvalidUpdateVersion, "the restore has changed meanwhile")
	case step < 0 || step > 1 || next.Series == "" || next.Stage != restore.Loading && len(c.Topics)+len(c.Records) > 0:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "invalid step of a restore from stage %q to %.20q", old.Stage, next.Stage)
	case c.Cancel && !old.Cancelling || old.Cancelling && (step > 0 || !next.Cancelling):
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "invalid step in the cancellation of a restore")
	case c.Cancel:
		return BackupChanged{}, e.emitChecked(cancelRestoreRecord{})
	}
	if old.Version == 0 {
		if err := e.image.CheckEmpty(); err != nil {
			return nil, err
		}
	}
	records := []Record{restoreRecord{next}}
	for _, t := range c.Topics {
		records = append(records, restoredTopicRecord{t})
	}
	if c.NextProducerID > e.image.nextProducer {
		records = append(records, producerIDsRecord{Broker: e.env.Node, Next: c.NextProducerID})
	}
	if next.Stage == restore.Done {
		records = append(records, backupRecord{Backup{Series: next.Series}})
		records = append(records, e.image.UnconfirmedRecords()...) // the backup lacks the last changes
	}
	err := e.emitChecked(records...)
	for n := 0; n < len(c.Records) && err == nil; n++ {
		err = e.restoreRecord(c.Records[n])
	}
	if err != nil || step == 0 || next.Stage != restore.Seeding {
		return BackupChanged{}, err
	}
	if treeLen(e.image.credentials.scram) > 0 {
		err = e.ensureScramSeed()
	}
	return BackupChanged{}, cmp.Or(err, e.skipSchemaIDs(e.image.Schemas().counters))
}

// emitChecked emits records that come from outside the controller, and continues on the image that they produce.
func (e *execution) emitChecked(records ...Record) error {
	next, err := e.image.Apply(records...)
	if err != nil {
		return kafkaproto.Faultf(kerr.InvalidRequest, "the backup does not fit this cluster: %v", err)
	}
	e.image = next
	e.emit(records...)
	return nil
}

// restoreRecord adapts one record of a backup to this cluster, or skips it.
func (e *execution) restoreRecord(text string) error {
	r, err := DecodeRecord([]byte(text))
	if err != nil {
		return kafkaproto.Faultf(kerr.InvalidRequest, "the backup cannot be read: %v", err)
	}
	img, wanted := e.image, false
	switch r := r.(type) {
	case topicRecord:
		return e.restoreTopic(r)
	case brokerConfigRecord:
		old := cmp.Or(img.brokers[""], new(brokerConfig))
		set := maps.Clone(r.Set)
		maps.Copy(set, old.values)
		if _, own := old.values[config.RegistryFollowKey]; own {
			r.FollowAuthor = old.followAuthor
		}
		return e.emitChecked(brokerConfigRecord{Version: old.version + 1, Set: set, FollowAuthor: r.FollowAuthor})
	case viewRecord:
		wanted = img.TopicByID(kafkaproto.TopicID(r.Source)) != nil && !slices.Contains(img.Restore().Exclude, r.Name)
	case topicRestoreRecord:
		wanted = img.TopicByID(kafkaproto.TopicID(r.ID)) != nil
	case aclRecord:
		wanted = img.acls.With(r.Binding).Len() > img.acls.Len()
	case scramRecord:
		wanted = !slices.Contains(img.Restore().OwnUsers, r.User) &&
			!slices.ContainsFunc(img.ScramCredentials(r.User), func(c ScramCredential) bool { return c.Mechanism == r.Mechanism })
	case quotaRecord:
		wanted = img.Quota(r.Entity) == nil
	case limitRecord:
		wanted = img.limits.Values(r.Prefix) == nil
	case groupConfigRecord:
		wanted = img.GroupConfig(r.Group) == nil
	case clientMetricsRecord:
		wanted = img.ClientMetrics(r.Name) == nil
	case schemasRecord:
		wanted = true
	}
	if !wanted {
		return nil
	}
	return e.emitChecked(r)
}

func (e *execution) restoreTopic(r topicRecord) error {
	return e.placeRestored(r, e.image.RestoredTopic(r.Name))
}

// placeRestored places a topic on this cluster's brokers, with fewer replicas if there are fewer brokers. A provisional
// topic gets three if it can.
func (e *execution) placeRestored(r topicRecord, restored *RestoredTopic) (err error) {
	if restored == nil || len(r.Partitions) == 0 {
		return nil
	}
	wanted := len(r.Partitions[0].Replicas)
	if r.Provisional && e.isProvisional(wanted) && e.image.MaxReplication() >= safeReplication {
		wanted = safeReplication
	}
	replication := min(wanted, max(e.image.MaxReplication(), 1))
	r.Provisional = (r.Provisional || wanted >= safeReplication) && e.isProvisional(replication)
	if r.Partitions, err = e.place(r.Name, r.Config, nil, len(restored.Seeds), replication); err != nil {
		return kafkaproto.Faultf(kerr.BrokerNotAvailable, "topic %s cannot be placed: %s", r.Name, err)
	}
	for n, seed := range restored.Seeds { // a later recovery takes its lowest term from the version
		r.Partitions[n].Version = int64(seed.Term/salvage.TermGap) + 1
	}
	if r.Version = 1; len(restored.Settings) > 0 {
		r.Config = changed(r.Config, restored.Settings, nil)
	}
	return e.emitChecked(r)
}

// MaxReplication returns the number of brokers that can receive a replica of a new topic.
func (i *Image) MaxReplication() int {
	return len(slices.DeleteFunc(i.candidates(nil), func(b placement.Broker) bool { return b.Cordoned || b.Draining }))
}
