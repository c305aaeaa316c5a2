package meta

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// Backup identifies the newest backup of the metadata in object storage.
type Backup struct {
	// Series is a random id that all backups of a cluster share, and that a restore inherits. A cluster id cannot serve,
	// because a new cluster may be configured with that of the old one.
	Series string `json:"series"`
	// Sequence is 0 before the first backup. Version and TimeMs are those of the image that the backup holds.
	Sequence int64 `json:"sequence,omitempty"`
	Version  int64 `json:"version,omitempty"`
	TimeMs   int64 `json:"timeMs,omitempty"`
}

// RecordBackup stores the series, or a backup that was written. Its result is BackupChanged.
type RecordBackup struct{ Backup Backup }

// BackupChanged is the result of RecordBackup, ChangeRestore and ChangeTopicRestore.
type BackupChanged struct{}

func (RecordBackup) command() {}
func (BackupChanged) result() {}

// backupState is the part of an image that backups and a restore maintain.
type backupState struct {
	last    Backup
	restore *Restore
	topics  tree[string, *RestoredTopic]
}

func (s *backupState) appendSnapshot(records []Record) []Record {
	if s.last != (Backup{}) {
		records = append(records, backupRecord{s.last})
	}
	if s.restore != nil {
		records = append(records, restoreRecord{*s.restore})
	}
	for t := range treeAll(s.topics) {
		records = append(records, restoredTopicRecord{*t})
	}
	return records
}

// LastBackup returns the newest backup that is known to be written.
func (i *Image) LastBackup() Backup { return i.backups.last }

type backupRecord struct{ Backup }

func (backupRecord) form() (string, int) { return "BACKUP_RECORD", 0 }

func (r backupRecord) apply(i *Image) error {
	if r.Series == "" {
		return errors.New("backup without a series")
	}
	i.backups.last = r.Backup
	return nil
}

func (e *execution) recordBackup(c RecordBackup) (Result, error) {
	last := e.image.LastBackup()
	if c.Backup.Series == "" || last.Series != "" && last.Series != c.Backup.Series || e.image.Restoring() {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "the cluster does not write the backup series %.40q", c.Backup.Series)
	}
	if last.Series == "" || c.Backup.Sequence > last.Sequence {
		e.emit(backupRecord{c.Backup})
	}
	return BackupChanged{}, nil
}

// BackupRecords returns a snapshot of everything that a restore brings back, and a description of the rest. It has no
// brokers, no placement and no secret other than SCRAM verifiers. A record type is left out unless it is named here.
func (i *Image) BackupRecords() (records []Record, omitted []string) {
	tokens := 0
	for _, r := range i.Snapshot() {
		switch r := r.(type) {
		case clusterRecord, featureRecord, aclRecord, quotaRecord, limitRecord, clientMetricsRecord, viewRecord, schemasRecord, scramRecord,
			producerIDsRecord:
			records = append(records, r)
		case topicRecord:
			if !IsInternal(r.Name) {
				records = append(records, r.withoutPlacement())
			}
		case topicRestoreRecord:
			records = append(records, r.forBackup())
		case groupConfigRecord:
			r.Mirrored = nil
			records = append(records, r)
		case brokerConfigRecord:
			kept, left := portableSettings(r)
			if len(kept) > 0 {
				records = append(records, brokerConfigRecord{Version: 1, Set: kept, FollowAuthor: r.FollowAuthor})
			}
			omitted = append(omitted, left...)
		case mirrorRecord:
			if n := len(i.MirroredBy(r.Name)); n > 0 || r.State != mirrors.Promoted {
				omitted = append(omitted, fmt.Sprintf("mirror %s and its credentials; its topics (%d) become writable", r.Name, n))
			}
		case tokenRecord:
			tokens++
		}
	}
	if tokens > 0 {
		omitted = append(omitted, fmt.Sprintf("delegation tokens (%d)", tokens))
	}
	return append(records, imageRecord{Version: i.version, FeaturesEpoch: -1}), omitted
}

// withoutPlacement keeps only the number of partitions and of their replicas.
func (r topicRecord) withoutPlacement() topicRecord {
	r.ProducersFrom = nil // A restored topic lacks the latest records.
	r.Creation = nil      // It does not begin empty.
	r.Removal = nil       // It deletes nothing until an operator has confirmed its settings.
	r.Partitions = slices.Clone(r.Partitions)
	for n, p := range r.Partitions {
		brokers := p.Target()
		for at := range brokers {
			brokers[at] = kafkaproto.NodeID(at)
		}
		r.Partitions[n] = newPartition(brokers)
	}
	return r
}

// portableSettings returns the cluster-wide settings that hold no secret, and describes the others. As in Kafka, an
// unknown setting counts as a secret.
func portableSettings(r brokerConfigRecord) (kept map[string]string, omitted []string) {
	kept = maps.Clone(r.Set)
	var names []string
	for _, name := range slices.Sorted(maps.Keys(r.Set)) {
		if key, known := config.BrokerKey(name); r.Broker != "" || !known || key.Sensitive() {
			names = append(names, name)
			delete(kept, name)
		}
	}
	switch list := strings.Join(names, ", "); {
	case len(names) == 0:
		return kept, nil
	case r.Broker != "":
		return kept, []string{fmt.Sprintf("the settings of broker %s: %s", r.Broker, list)}
	default:
		return kept, []string{"cluster settings that may hold secrets: " + list}
	}
}

// BackupDiffers reports whether an administrative change separates the backups of two images. It may also be true if one
// of them was loaded from a snapshot.
func (i *Image) BackupDiffers(old *Image) bool {
	return i.acls != old.acls || i.schemas != old.schemas || i.brokers[""] != old.brokers[""] || i.featuresEpoch != old.featuresEpoch ||
		i.groups.byID.root != old.groups.byID.root || i.quotas.root != old.quotas.root || i.limits != old.limits ||
		i.clientMetrics.root != old.clientMetrics.root || i.credentials.scram.root != old.credentials.scram.root ||
		!slices.EqualFunc(i.topicRestores.running, old.topicRestores.running, func(a, b *TopicRestore) bool { return a.ID == b.ID }) ||
		slices.ContainsFunc(TopicChanges(old, i), func(c Change) bool { return c.Old == nil || c.New == nil || c.Old.Version != c.New.Version })
}
