package meta

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// TopicRestore is the restore of one topic in a running cluster. A value in an image never changes.
//
//	loading   the name is reserved, and the objects are copied
//	seeding   the topic exists, but no broker opens it and no client sees it
//	done      the restore stays with the topic, because an erasure must find the copies of a topic
type TopicRestore struct {
	// ID is that of the new topic, and Source that of the topic in the backup.
	ID, Source kafkaproto.TopicID
	TopicRestoreState
}

// TopicRestoreState is a TopicRestore without its ids.
type TopicRestoreState struct {
	// Version rises by one with every ChangeTopicRestore.
	Version int64 `json:"restoreVersion"`
	restore.Status
	Name string `json:"name"`
	// Origins are the topic's name in the backup, and the origins that it had there.
	Origins []string `json:"origins"`
	// AcceptLoss is the operator's consent to leave out uploaded records.
	AcceptLoss bool `json:"acceptLoss,omitempty"`
	// NoPositions leaves out the positions of groups.
	NoPositions bool `json:"noPositions,omitempty"`
	// Term is that of the seeds. It never falls, so the manifests of a later attempt supersede those of an earlier one.
	Term  uint64 `json:"term,omitempty"`
	Seeds []Seed `json:"seeds,omitempty"`
}

// ChangeTopicRestore starts the restore of a topic, or takes its next step. Its result is BackupChanged.
type ChangeTopicRestore struct {
	Next TopicRestore
	// Records come from Image.TopicRecords, and are only for the step to the stage of seeding. Settings are added to the
	// topic's own.
	Records  []string
	Settings map[string]string
	// Cancel removes an unfinished restore and its topic, and schedules the purge of the copied objects.
	Cancel bool
	// Hold makes the command keep objects for a restore with the name and first origin of Next, or with Cancel end that.
	Hold bool
}

func (ChangeTopicRestore) command() {}

// topicRestores is the part of an image that has the restores of topics.
type topicRestores struct {
	byName  tree[string, *TopicRestore]
	running []*TopicRestore
	holds   []restoreHoldRecord
}

// set replaces the restore with a name. A nil one removes it.
func (s *topicRestores) set(name string, r *TopicRestore) {
	s.running = slices.DeleteFunc(slices.Clone(s.running), func(other *TopicRestore) bool { return other.Name == name })
	if r == nil {
		s.byName = treeDelete(s.byName, name)
		return
	}

	s.byName = treeSet(s.byName, name, r)
	if r.Stage != restore.Done {
		s.running = append(s.running, r)
	}
}

func (s *topicRestores) appendSnapshot(records []Record) []Record {
	for r := range treeAll(s.byName) {
		records = append(records, r.record())
	}
	for _, h := range s.holds {
		records = append(records, h)
	}
	return records
}

// TopicRestore returns the restore that creates or has created the topic with a name, or nil.
func (i *Image) TopicRestore(name string) *TopicRestore {
	r, _ := treeGet(i.topicRestores.byName, name)
	return r
}

// RunningTopicRestores returns the restores that are not done. The slice must not be changed.
func (i *Image) RunningTopicRestores() []*TopicRestore { return i.topicRestores.running }

// RestoreUsing returns a running restore that reads or writes the objects of a topic id, or nil. Nothing may delete those.
func (i *Image) RestoreUsing(topic kafkaproto.TopicID) *TopicRestore {
	for _, r := range i.topicRestores.running {
		if r.Source == topic || r.ID == topic {
			return r
		}
	}
	return nil
}

// Seeding reports whether a topic, or the source of a view, is still being restored. Clients must not see it: a consumer
// would start before its group has its position.
func (i *Image) Seeding(t *Topic) bool {
	return slices.ContainsFunc(i.topicRestores.running, func(r *TopicRestore) bool { return r.ID == t.ID || r.ID == t.ViewOf })
}

// checkNotSeeding rejects a client's change of a topic that is being restored, because the seeds fit the topic as it was placed.
func (i *Image) checkNotSeeding(t *Topic) error {
	if !i.Seeding(t) {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is being restored. Wait for that, or undo it with "+
		"`sluice topic restore %s --cancel`.", t.Name, i.Source(t).Name)
}

// topicRestoreRecord creates, replaces or removes the restore of a topic. The deletion of the topic removes it too.
type topicRestoreRecord struct {
	ID     id `json:"topicId"`
	Source id `json:"sourceId"`
	TopicRestoreState
	Removed bool `json:"removed,omitempty"`
}

func (topicRestoreRecord) form() (string, int) { return "TOPIC_RESTORE_RECORD", 0 }

func (r *TopicRestore) record() topicRestoreRecord {
	return topicRestoreRecord{ID: id(r.ID), Source: id(r.Source), TopicRestoreState: r.TopicRestoreState}
}

var topicRestoreStages = []restore.Stage{restore.Loading, restore.Seeding, restore.Done}

func (r topicRestoreRecord) apply(i *Image) error {
	switch {
	case r.Removed:
		i.topicRestores.set(r.Name, nil)
	case !slices.Contains(topicRestoreStages, r.Stage) || len(r.Origins) == 0 || r.ID == id{}:
		return fmt.Errorf("the restore of topic %.260q has the stage %.20q and %d origins", r.Name, r.Stage, len(r.Origins))
	default:
		next := &TopicRestore{ID: kafkaproto.TopicID(r.ID), Source: kafkaproto.TopicID(r.Source), TopicRestoreState: r.TopicRestoreState}
		i.topicRestores.set(r.Name, next)
		i.topicRestores.release(r.Name)
	}
	return nil
}

// forBackup keeps what a backup needs: the origins of a topic, which needs no seeding there, or the id of an unfinished copy.
func (r topicRestoreRecord) forBackup() topicRestoreRecord {
	status := restore.Status{Stage: restore.Done, Backup: r.Backup}
	if r.Stage == restore.Loading {
		status.Stage = restore.Loading
	}
	r.TopicRestoreState = TopicRestoreState{Version: r.Version, Status: status, Name: r.Name, Origins: r.Origins}
	return r
}

// TopicRecords returns the encoded records of some topics and views, and of the settings of some groups.
func (i *Image) TopicRecords(topics, groups []string) (encoded []string, err error) {
	for _, r := range i.Snapshot() {
		wanted := false
		switch r := r.(type) {
		case topicRecord:
			wanted = slices.Contains(topics, r.Name)
		case viewRecord:
			wanted = slices.Contains(topics, r.Name)
		case groupConfigRecord:
			wanted = slices.Contains(groups, r.Group)
		}
		if !wanted {
			continue
		}

		text, err := EncodeRecord(r)
		if err != nil {
			return nil, err
		}
		encoded = append(encoded, string(text))
	}
	return encoded, nil
}

// CheckNewName fails unless a topic with this name can be created.
func (i *Image) CheckNewName(name string) error {
	return (&execution{image: i}).checkNewName(name)
}

// checkNotReserved fails if a running restore creates a topic with this name, or with one that collides with it.
func (i *Image) checkNotReserved(name string) error {
	for _, r := range i.topicRestores.running {
		if folded(r.Name) == folded(name) {
			return kafkaproto.Faultf(kerr.TopicAlreadyExists, "Topic '%s' is being restored, and appears when that has finished.", r.Name)
		}
	}
	return nil
}

func (e *execution) changeTopicRestore(c ChangeTopicRestore) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level12, "Restoring a topic"); err != nil {
		return nil, err
	}
	if c.Hold {
		e.changeHold(c)
		return BackupChanged{}, nil
	}
	if c.Next.Version == 1 && !c.Cancel {
		return BackupChanged{}, e.startTopicRestore(&c.Next)
	}

	old := e.image.TopicRestore(c.Next.Name)
	if old == nil || old.ID != c.Next.ID || old.Stage == restore.Done || (!c.Cancel && c.Next.Version != old.Version+1) {
		return nil, kafkaproto.Faultf(kerr.InvalidUpdateVersion, "the restore has changed meanwhile")
	}
	if c.Cancel {
		e.cancelTopicRestore(old)
		return BackupChanged{}, nil
	}

	step := slices.Index(topicRestoreStages, c.Next.Stage) - slices.Index(topicRestoreStages, old.Stage)
	creates := step == 1 && c.Next.Stage == restore.Seeding
	if step < 0 || step > 1 || creates != (len(c.Records) > 0) || c.Next.Source != old.Source || c.Next.Term < old.Term {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "invalid step of a restore from stage %q to %.20q", old.Stage, c.Next.Stage)
	}

	err := e.emitChecked(c.Next.record())
	for n := 0; n < len(c.Records) && err == nil; n++ {
		err = e.restoreUnderNewID(c, c.Records[n])
	}
	if err == nil && creates && e.image.TopicByID(c.Next.ID) == nil {
		err = kafkaproto.Faultf(kerr.InvalidRequest, "the records of the restore lack its topic")
	}
	return BackupChanged{}, err
}

func (e *execution) startTopicRestore(r *TopicRestore) error {
	if err := e.checkNewName(r.Name); err != nil {
		return err
	}

	used := e.image.TopicByID(r.ID) != nil || e.image.WasDeleted(r.ID) || r.ID == r.Source
	if used || r.Stage != restore.Loading || IsInternal(r.Name) || r.Name == SchemasTopic {
		return kafkaproto.Faultf(kerr.InvalidRequest, "a restore cannot create topic %s with the id %s", r.Name, r.ID)
	}
	return e.emitChecked(r.record())
}

// cancelTopicRestore ignores the topic's protection, because no client has written to it.
func (e *execution) cancelTopicRestore(r *TopicRestore) {
	if t := e.image.TopicByID(r.ID); t != nil {
		e.remove(t)
		return
	}

	removal := topicRestoreRecord{ID: id(r.ID), Source: id(r.Source), TopicRestoreState: TopicRestoreState{Name: r.Name}, Removed: true}
	e.emit(removal, purgeRecord{ID: id(r.ID), Version: e.image.version})
}

// restoreUnderNewID adapts a record of the backup to the new topic. It skips a view or a group's settings that the cluster has.
func (e *execution) restoreUnderNewID(c ChangeTopicRestore, text string) error {
	r, err := DecodeRecord([]byte(text))
	if err != nil {
		return kafkaproto.Faultf(kerr.InvalidRequest, "the backup cannot be read: %v", err)
	}

	switch r := r.(type) {
	case topicRecord:
		if r.Name != c.Next.Name { // An administrator's copy must not use up the allowance of the topic's user.
			r.User = ""
		}
		r.Name = c.Next.Name
		r.ID = id(c.Next.ID)
		r.Config = changed(r.Config, map[string]string{config.CleanupSuspendedKey: "true"}, nil)
		return e.placeRestored(r, &RestoredTopic{Settings: c.Settings, Seeds: c.Next.Seeds})
	case viewRecord:
		if e.checkNewName(r.Name) != nil {
			return nil
		}
		r.Version = 1
		r.Source = id(c.Next.ID)
		if r.ID, err = e.drawID(); err != nil {
			return err
		}
		return e.emitChecked(r)
	case groupConfigRecord:
		if e.image.GroupConfig(r.Group) == nil {
			return e.emitChecked(r)
		}
	}
	return nil
}
