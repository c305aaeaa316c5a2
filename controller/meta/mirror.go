package meta

import (
	"fmt"
	"iter"
	"slices"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// Mirror copies topics from another cluster. A value in an image never changes.
type Mirror struct {
	Name string `json:"name"`
	// Version rises with every ChangeMirror, also across a deletion.
	Version int64         `json:"mirrorVersion"`
	State   mirrors.State `json:"state"`
	// PausedByPromotion is true if a promotion paused the mirror. Another promotion may then resume it.
	PausedByPromotion bool `json:"pausedByPromotion,omitempty"`
	// Source holds the credentials. It must not be shown or logged.
	Source        mirrors.Source `json:"source"`
	SourceCluster string         `json:"sourceClusterId,omitempty"`
	Pattern       string         `json:"topics"`
	Throttle      int64          `json:"throttle,omitempty"`
	ACLs          bool           `json:"acls,omitempty"`
	// NoGroups is true if the mirror copies neither positions nor settings of groups.
	NoGroups bool `json:"noGroups,omitempty" level:"6"`
	// Owner and OwnerHost are the identity whose permissions apply to everything that the mirror copies.
	Owner     string `json:"owner"`
	OwnerHost string `json:"ownerHost,omitempty"`
	// OwnerScram is Author.Scram of the owner.
	OwnerScram bool `json:"ownerScram,omitempty" level:"6"`
	// OwnerGroups is Author.Groups of the owner.
	OwnerGroups acl.Groups `json:"ownerGroups,omitzero" level:"7"`
	// OwnerAliases is Author.Aliases of the owner.
	OwnerAliases acl.Aliases `json:"ownerAliases,omitempty" level:"13"`
	// Commit has the source's producer ids whose open transactions a forced promotion commits.
	Commit []int64     `json:"commit,omitempty"`
	Facts  MirrorFacts `json:"facts,omitzero"`
	// Report has the notes and gaps of the promotion.
	Report []mirrors.Note `json:"report,omitempty" level:"7"`
}

// MirrorFacts is what a mirror must remember about its source.
type MirrorFacts struct {
	// TwoPhase is true if the source has ever offered two-phase commit.
	TwoPhase bool `json:"twoPhase,omitempty"`
	// Producers maps the transactional ids of such a source to producer ids.
	Producers map[string]int64 `json:"producers,omitempty"`
	// ACLs has the sorted hashes of the ACLs that the mirror created.
	ACLs []string `json:"acls,omitempty"`
}

// MirroredTopic links a local topic to the source topic of the same name.
type MirroredTopic struct {
	Name     string `json:"name"`
	Mirror   string `json:"mirror"`
	SourceID string `json:"sourceTopicId"`
	// Copied has the sorted names of the settings that came from the source.
	Copied []string `json:"copied,omitempty"`
	// Stopped has the reason for each stopped partition, by its number in decimal.
	Stopped map[string]string `json:"stopped,omitempty"`
	// Checkpoints has the last stored checkpoint of each partition of a compacted topic, by its number in decimal.
	Checkpoints map[string]MirrorCheckpoint `json:"checkpoints,omitempty"`
	// Begun has the sorted numbers of the partitions that followed the source while they were empty.
	Begun []int32 `json:"begun,omitempty"`
	// MayMissTombstones is true if an operator has accepted that the copy may lack tombstones and transaction markers.
	MayMissTombstones bool `json:"mayMissTombstones,omitempty" level:"6"`
}

// MirrorCheckpoint states that a copy that has reached Offset lacked no tombstone or transaction marker at TimeMs.
type MirrorCheckpoint struct {
	Offset int64 `json:"offset"`
	TimeMs int64 `json:"timeMs"`
	// RetentionMs is the lowest delete.retention.ms that the source is known to have had since TimeMs.
	RetentionMs int64 `json:"retentionMs"`
}

// mirrorSet is the mirrors of an image.
type mirrorSet struct {
	byName tree[string, *Mirror]
	topics tree[string, *MirroredTopic]
}

func newMirrorSet() mirrorSet {
	return mirrorSet{newTree[string, *Mirror](), newTree[string, *MirroredTopic]()}
}

// Mirror returns a mirror, or nil.
func (i *Image) Mirror(name string) *Mirror {
	m, _ := treeGet(i.mirrors.byName, name)
	return m
}

// Mirrors yields all mirrors in the order of their names.
func (i *Image) Mirrors() iter.Seq[*Mirror] { return treeAll(i.mirrors.byName) }

// Mirrored returns the link of a topic to its mirror, or nil if the topic is not mirrored.
func (i *Image) Mirrored(topic string) *MirroredTopic {
	t, _ := treeGet(i.mirrors.topics, topic)
	return t
}

// MirroredBy returns the topics of a mirror in the order of their names.
func (i *Image) MirroredBy(mirror string) []*MirroredTopic {
	return slices.DeleteFunc(slices.Collect(treeAll(i.mirrors.topics)), func(t *MirroredTopic) bool { return t.Mirror != mirror })
}

type (
	// mirrorRecord creates or replaces a mirror. The state Promoted also unlinks its topics.
	mirrorRecord struct{ Mirror }
	// removeMirrorRecord deletes a mirror that has no topics.
	removeMirrorRecord struct {
		Name string `json:"name"`
	}
	// mirroredTopicRecord creates or replaces a link. A new link precedes its topic, so that the topic is never writable.
	mirroredTopicRecord struct{ MirroredTopic }
)

func (mirrorRecord) form() (string, int)        { return "MIRROR_RECORD", 0 }
func (removeMirrorRecord) form() (string, int)  { return "REMOVE_MIRROR_RECORD", 0 }
func (mirroredTopicRecord) form() (string, int) { return "MIRRORED_TOPIC_RECORD", 0 }

func (m *Mirror) check() error {
	if CheckTopicName(m.Name) != nil {
		return fmt.Errorf("invalid mirror name %.80q: use up to 249 letters, digits, '.', '_' and '-'", m.Name)
	}
	if !slices.Contains([]mirrors.State{mirrors.Active, mirrors.Paused, mirrors.Promoting, mirrors.Promoted}, m.State) {
		return fmt.Errorf("mirror %s has the unknown state %.20q", m.Name, m.State)
	}
	return nil
}

func (r mirrorRecord) apply(i *Image) error {
	if err := r.check(); err != nil {
		return err
	}
	i.mirrors.byName = treeSet(i.mirrors.byName, r.Name, &r.Mirror)
	if r.State != mirrors.Promoted {
		return nil
	}
	for _, link := range i.MirroredBy(r.Name) {
		i.mirrors.topics = treeDelete(i.mirrors.topics, link.Name)
		if t := i.Topic(link.Name); t != nil { // a new version makes TopicChanges report the topic
			if err := (topicConfigRecord{ID: id(t.ID), Version: t.Version + 1}).apply(i); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r removeMirrorRecord) apply(i *Image) error {
	if i.Mirror(r.Name) == nil || len(i.MirroredBy(r.Name)) > 0 {
		return fmt.Errorf("mirror %.260q does not exist or still has topics", r.Name)
	}
	i.mirrors.byName = treeDelete(i.mirrors.byName, r.Name)
	return nil
}

func (r mirroredTopicRecord) apply(i *Image) error {
	if m := i.Mirror(r.Mirror); m == nil || m.State == mirrors.Promoted {
		return fmt.Errorf("mirror %.260q does not exist or was promoted", r.Mirror)
	}
	if _, err := kafkaproto.ParseTopicID(r.SourceID); err != nil {
		return err
	}
	i.mirrors.topics = treeSet(i.mirrors.topics, r.Name, &r.MirroredTopic)
	return nil
}

func (s *mirrorSet) appendSnapshot(records []Record) []Record {
	for m := range treeAll(s.byName) {
		records = append(records, mirrorRecord{*m})
	}
	for t := range treeAll(s.topics) {
		records = append(records, mirroredTopicRecord{*t})
	}
	return records
}
