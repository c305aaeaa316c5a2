package unclean

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/log/salvage"
)

const (
	// surveyVersion 1 has no runs, terms or other directories. Its readers would compute another plan, so they reject version 2.
	// That has no gaps, and its readers reject version 3 for the same reason.
	surveyVersion  = 3
	maxSurveyBytes = 256 << 20
)

// Survey describes the data directory of one broker. It holds no records, settings or credentials.
type Survey struct {
	Version   int               `json:"survey_version"`
	Cluster   string            `json:"cluster"`
	Broker    kafkaproto.NodeID `json:"broker"`
	Directory string            `json:"directory"`
	// Member is false for a single-node broker.
	Member  bool                   `json:"member"`
	Retired *quorum.StateLostError `json:"retired,omitempty"`
	// Copies is keyed by kafkaproto.PartitionID.String.
	Copies map[string]salvage.Copy `json:"copies"`
	// Others are the partition directories that no log uses, such as those that were set aside.
	Others []salvage.Copy `json:"other_copies,omitempty"`
	// Unidentified has, by topic, the highest partition whose directory lacks a partition.metadata. Others omits the empty ones.
	Unidentified map[string]int32 `json:"unidentified,omitempty"`
	// FormerIDs has the ids that the write-ahead log shows for such topics, if the metadata has forgotten them.
	FormerIDs map[string]kafkaproto.TopicID `json:"former_ids,omitempty"`
	// Unmatched are the partitions that have entries in the write-ahead log, which may belong to any other such topic.
	Unmatched []kafkaproto.PartitionID `json:"unmatched,omitempty"`
	// JournalLost means that the logs may have lost their ends unnoticed.
	JournalLost bool `json:"journal_lost,omitempty"`
	// Level is the feature level of the data directory.
	Level feature.Level `json:"feature_level,omitempty"`
	// Deleted are the topics whose deletion the local metadata records.
	Deleted []kafkaproto.TopicID `json:"deleted_topics,omitempty"`
	// Brokers maps the registered brokers to their directory ids. Like Assignments, it comes from the local metadata.
	Brokers     map[kafkaproto.NodeID]string `json:"brokers"`
	Assignments []assignment                 `json:"assignments"`
	// Roles has the nodes that have only one role.
	Roles map[kafkaproto.NodeID]meta.Role `json:"roles,omitempty"`
}

// assignment is a partition with its replicas.
type assignment struct {
	ID    kafkaproto.PartitionID `json:"id"`
	Topic string                 `json:"topic"`
	State meta.Partition         `json:"state"`
	// Tiered is remote.storage.enable.
	Tiered bool `json:"tiered,omitempty"`
	// Uncompacted means that no broker's settings compact the topic.
	Uncompacted bool `json:"uncompacted,omitempty"`
}

func (a assignment) name() kafkaproto.TopicPartition {
	return kafkaproto.TopicPartition{Topic: a.Topic, Partition: a.ID.Partition}
}

// ReadSurvey parses a survey in JSON.
func ReadSurvey(r io.Reader) (*Survey, error) {
	var s Survey
	if err := json.NewDecoder(io.LimitReader(textfile.NewReader(r), maxSurveyBytes)).Decode(&s); err != nil {
		return nil, fmt.Errorf("not the output of `sluice recover --survey`: %w", err)
	}
	if s.Version < 1 || s.Version > surveyVersion {
		return nil, fmt.Errorf("not the output of `sluice recover --survey`: survey_version is %d, not %d", s.Version, surveyVersion)
	}
	for _, a := range s.Assignments {
		if err := meta.CheckTopicName(a.Topic); err != nil || a.ID.Partition < 0 { // the name becomes a path
			return nil, fmt.Errorf("the survey has the invalid partition %.300q", a.name().String())
		}
	}
	for _, c := range slices.AppendSeq(slices.Clone(s.Others), maps.Values(s.Copies)) {
		if c.ID.Partition < 0 || strings.Contains(c.Directory, "/") || c.Topic != "" && meta.CheckTopicName(c.Topic) != nil {
			return nil, fmt.Errorf("the survey has the invalid directory %.300q", c.Directory)
		}
	}
	if s.Version == 1 {
		s.addRuns()
	}
	return &s, nil
}

// addRuns describes each copy of a version 1 survey as one run of its last term.
func (s *Survey) addRuns() {
	for id, c := range s.Copies {
		run := salvage.Range{Start: c.Start, End: c.End}
		c.Runs, c.Terms = []salvage.Range{run}, []salvage.TermRange{{Range: run, Term: c.LastTerm}}
		s.Copies[id] = c
	}
}

func (s *Survey) metadata() salvage.Copy {
	id, _ := quorum.MetadataPartition()
	return s.Copies[id.String()]
}

// usesEarlierMetadata reports whether the metadata may come from a previous incarnation of the broker: it was set aside, or
// an interrupted run has moved it back.
func (s *Survey) usesEarlierMetadata() bool {
	_, tp := quorum.MetadataPartition()
	c := s.metadata()
	return s.Brokers[s.Broker] != "" && (c.Interrupted || c.Directory != "" && c.Directory != tp.String())
}

func (s *Survey) setImage(img *meta.Image) {
	s.Brokers, s.Deleted = make(map[kafkaproto.NodeID]string), img.Tombstones()
	for _, n := range img.Nodes() {
		s.Brokers[n.ID] = n.Directory
		if n.Role != meta.RoleCombined {
			if s.Roles == nil {
				s.Roles = make(map[kafkaproto.NodeID]meta.Role)
			}
			s.Roles[n.ID] = n.Role
		}
	}
	for t := range img.Topics() {
		uncompacted := !img.MayCompact(t)
		for n, p := range t.Partitions {
			s.Assignments = append(s.Assignments, assignment{kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}, t.Name, p,
				t.Config[config.RemoteEnableKey] == "true", uncompacted})
		}
	}
}
