package meta

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	maxOwnerTokens   = 16
	maxOwnerTokenLen = 64
)

// RemoteOwner is the cluster's claim on its object storage prefix.
type RemoteOwner struct {
	// Tokens are the latest values that the cluster may have written to the prefix, oldest first. They must not be changed.
	Tokens []string `json:"tokens"`
	// Established is set once one of the tokens was read back. From then on an empty prefix is a wrong or erased one.
	Established bool `json:"established,omitempty"`
}

// Purge is the pending removal of a deleted topic's objects.
type Purge struct {
	Topic kafkaproto.TopicID
	// Version is that of the last image that held the topic.
	Version int64
	// PurgedMs is the time of the first pass, or 0 before it. A second pass removes late uploads.
	PurgedMs int64
}

// ChangeRemote renews the ownership of the object storage prefix, or records the progress of purges.
type ChangeRemote struct {
	// Token is a new token. Seen is the token in the prefix, which stays known however many writes fail.
	Token, Seen string
	// Purged have had their first pass at TimeMs. Finished need no further pass.
	Purged, Finished []kafkaproto.TopicID
	TimeMs           int64
}

// RemoteChanged is the result of ChangeRemote.
type RemoteChanged struct{}

func (ChangeRemote) command() {}
func (RemoteChanged) result() {}

type remoteState struct {
	owner  RemoteOwner
	purges tree[kafkaproto.TopicID, Purge]
}

func newRemoteState() remoteState {
	return remoteState{purges: tree[kafkaproto.TopicID, Purge]{
		compare: func(a, b kafkaproto.TopicID) int { return bytes.Compare(a[:], b[:]) },
	}}
}

// RemoteOwner returns the cluster's claim on its object storage prefix.
func (i *Image) RemoteOwner() RemoteOwner { return i.remote.owner }

// Purges goes over the pending purges in the order of their topic ids.
func (i *Image) Purges() iter.Seq[Purge] { return treeAll(i.remote.purges) }

type (
	// remoteOwnerRecord replaces the claim.
	remoteOwnerRecord struct {
		RemoteOwner
	}
	// purgeRecord adds, replaces or finishes a purge.
	purgeRecord struct {
		ID       id    `json:"topicId"`
		Version  int64 `json:"imageVersion,omitempty"`
		PurgedMs int64 `json:"purgedMs,omitempty"`
		Finished bool  `json:"finished,omitempty"`
	}
)

func (remoteOwnerRecord) form() (string, int) { return "REMOTE_OWNER_RECORD", 0 }
func (purgeRecord) form() (string, int)       { return "REMOTE_PURGE_RECORD", 0 }

func (r remoteOwnerRecord) apply(i *Image) error {
	if len(r.Tokens) == 0 || len(r.Tokens) > maxOwnerTokens {
		return fmt.Errorf("%d ownership tokens", len(r.Tokens))
	}
	i.remote.owner = r.RemoteOwner
	return nil
}

func (r purgeRecord) apply(i *Image) error {
	topic := kafkaproto.TopicID(r.ID)
	if r.Finished {
		i.remote.purges = treeDelete(i.remote.purges, topic)
	} else {
		i.remote.purges = treeSet(i.remote.purges, topic, Purge{Topic: topic, Version: r.Version, PurgedMs: r.PurgedMs})
	}
	return nil
}

func (s remoteState) appendSnapshot(records []Record) []Record {
	if len(s.owner.Tokens) > 0 {
		records = append(records, remoteOwnerRecord{s.owner})
	}
	for p := range treeAll(s.purges) {
		records = append(records, purgeRecord{ID: id(p.Topic), Version: p.Version, PurgedMs: p.PurgedMs})
	}
	return records
}

func (e *execution) changeRemote(c ChangeRemote) (Result, error) {
	if len(c.Token) > maxOwnerTokenLen {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "an ownership token has at most %d bytes", maxOwnerTokenLen)
	}
	if old := e.image.remote.owner; c.Token != "" {
		next := RemoteOwner{
			Tokens: append(slices.Clone(old.Tokens), c.Token), Established: old.Established || slices.Contains(old.Tokens, c.Seen),
		}
		if len(next.Tokens) > maxOwnerTokens {
			oldest := 0
			if next.Tokens[0] == c.Seen {
				oldest = 1
			}
			next.Tokens = slices.Delete(next.Tokens, oldest, oldest+1)
		}
		e.emit(remoteOwnerRecord{next})
	}
	for _, topic := range c.Purged {
		if p, ok := treeGet(e.image.remote.purges, topic); ok {
			e.emit(purgeRecord{ID: id(topic), Version: p.Version, PurgedMs: max(c.TimeMs, 1)})
		}
	}
	for _, topic := range c.Finished {
		if _, ok := treeGet(e.image.remote.purges, topic); ok {
			e.emit(purgeRecord{ID: id(topic), Finished: true})
		}
	}
	return RemoteChanged{}, nil
}

// schedulePurge records the purge of a deleted topic that may have objects, also from a time when it was tiered.
func (e *execution) schedulePurge(t *Topic) {
	if t.Config[config.RemoteEnableKey] == "true" || e.image.remote.owner.Established && !t.IsView() {
		e.emit(purgeRecord{ID: id(t.ID), Version: e.image.version})
	}
}

// checkDeleteDelay checks a new value among a broker's settings. All nodes must agree, because any of them states deadlines.
func (e *execution) checkDeleteDelay(broker string, set map[string]string) error {
	text, changes := set[config.DeleteDelayKey]
	delay, _ := strconv.ParseInt(text, 10, 64) // It is canonical.
	switch interval := e.number("sluice.remote.owner.interval.ms"); {
	case !changes:
		return nil
	case broker != "":
		return kafkaproto.Faultf(kerr.InvalidRequest, "%s applies to the whole cluster: set it without a broker id.", config.DeleteDelayKey)
	case delay <= 3*interval:
		return kafkaproto.Faultf(kerr.InvalidConfig, "%s (%d) must exceed three times sluice.remote.owner.interval.ms (%d).",
			config.DeleteDelayKey, delay, interval)
	}
	return nil
}

// checkTiering checks the change of a topic's object storage settings, and may add its cleanup policy to next.
func (e *execution) checkTiering(name string, old, next map[string]string) error {
	if err := e.checkReplicationPath(name, old, next); err != nil {
		return err
	}
	if err := e.layers.ChangeTiering(old, next); err != nil || next[config.RemoteEnableKey] != "true" {
		return err
	}
	if IsInternal(name) {
		return kafkaproto.Faultf(kerr.InvalidConfig, "Internal topic %s cannot be tiered.", name)
	}
	if err := e.image.FeatureLevel().Require(feature.Level6, "Configuration "+config.RemoteEnableKey); err != nil {
		return kafkaproto.Faultf(kerr.InvalidConfig, "%s", *kafkaproto.Message(err))
	}
	return nil
}

// ThroughBucket reports whether the topic has sluice.replication.path=bucket.
func (t *Topic) ThroughBucket() bool { return throughBucket(t.Config) }

func throughBucket(overrides map[string]string) bool {
	return overrides[config.ReplicationPathKey] == "bucket"
}

// checkReplicationPath rejects replication through the bucket where it could have no effect. A topic that has the setting
// keeps it, whatever becomes of the bucket and the racks.
func (e *execution) checkReplicationPath(name string, old, next map[string]string) error {
	if !throughBucket(next) || throughBucket(old) {
		return nil
	}

	racks := make(map[string]bool)
	for _, n := range e.image.Nodes() {
		if n.Rack != "" && n.IsBroker() {
			racks[n.Rack] = true
		}
	}

	const setting = config.ReplicationPathKey + "=bucket"
	switch {
	case IsInternal(name):
		return kafkaproto.Faultf(kerr.InvalidConfig, "Internal topic %s cannot have %s, because every client would wait for it.", name, setting)
	case e.layers.BrokerText(config.RemoteURLKey) == "":
		return kafkaproto.Faultf(kerr.InvalidConfig, "%s needs object storage. Set %s on all brokers.", setting, config.RemoteURLKey)
	case len(racks) < 2:
		return kafkaproto.Faultf(kerr.InvalidConfig, "%s needs brokers in at least two racks, because it applies only between racks. "+
			"Set broker.rack to each broker's zone.", setting)
	}
	return nil
}

// newTiering checks a new topic's object storage settings, and applies the broker's default. That default never fails
// a creation: a local retention above the topic's retention has no effect.
func (e *execution) newTiering(name string, overrides map[string]string) (map[string]string, error) {
	if err := e.checkTiering(name, nil, overrides); err != nil {
		return nil, err
	}
	if IsInternal(name) || isView(overrides) || !e.env.ImportedTopicID.IsZero() || e.image.FeatureLevel() < feature.Level6 {
		return overrides, nil
	}
	return e.layers.TierByDefault(overrides), nil
}
