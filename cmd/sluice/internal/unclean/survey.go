package unclean

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

const (
	surveyVersion  = 1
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
	// Brokers maps the registered brokers to their directory ids. Like Assignments, it comes from the local metadata.
	Brokers     map[kafkaproto.NodeID]string `json:"brokers"`
	Assignments []assignment                 `json:"assignments"`
}

// assignment is a partition with its replicas.
type assignment struct {
	ID    kafkaproto.PartitionID `json:"id"`
	Topic string                 `json:"topic"`
	State meta.Partition         `json:"state"`
}

func (a assignment) name() kafkaproto.TopicPartition {
	return kafkaproto.TopicPartition{Topic: a.Topic, Partition: a.ID.Partition}
}

// ReadSurvey parses a survey in JSON.
func ReadSurvey(r io.Reader) (*Survey, error) {
	var s Survey
	if err := json.NewDecoder(io.LimitReader(r, maxSurveyBytes)).Decode(&s); err != nil {
		return nil, fmt.Errorf("not the output of `sluice recover --survey`: %w", err)
	}
	if s.Version != surveyVersion {
		return nil, fmt.Errorf("not the output of `sluice recover --survey`: survey_version is %d, not %d", s.Version, surveyVersion)
	}
	for _, a := range s.Assignments {
		if err := meta.CheckTopicName(a.Topic); err != nil || a.ID.Partition < 0 { // the name becomes a path
			return nil, fmt.Errorf("the survey has the invalid partition %.300q", a.name().String())
		}
	}
	return &s, nil
}

func (s *Survey) metadata() salvage.Copy {
	id, _ := quorum.MetadataPartition()
	return s.Copies[id.String()]
}

func (s *Survey) setImage(img *meta.Image) {
	s.Brokers = make(map[kafkaproto.NodeID]string)
	for _, n := range img.Nodes() {
		s.Brokers[n.ID] = n.Directory
	}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			s.Assignments = append(s.Assignments, assignment{kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}, t.Name, p})
		}
	}
}
