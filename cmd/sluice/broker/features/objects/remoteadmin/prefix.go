package remoteadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/remote"
)

const (
	topicsPrefix = "topics/"
	// maxUnknown bounds the topic ids in a response.
	maxUnknown = 1000
	// pruneBatch bounds the deletions of one request.
	pruneBatch = 500
)

// verifyPrefix checks the newest backup, and finds the objects that belong to no tiered topic.
func (s *Service) verifyPrefix(ctx context.Context) (v remotestorage.Verified, err error) {
	if last := s.Controller.Image().LastBackup(); last.Sequence > 0 {
		if key, err := backup.Verify(ctx, s.Uploader.Store(), last); remote.IsBad(err) {
			v.Bad = append(v.Bad, remotestorage.BadObject{Key: key, Reason: err.Error()})
		} else if err != nil {
			return v, err
		}
	}

	topics := topicsByID(s.Controller.Image())
	strays := make(map[string]bool)
	untiered := make(map[string][]bucket.Item) // by folder
	err = s.Uploader.Store().List(ctx, topicsPrefix, func(item bucket.Item) error {
		id, _, _ := strings.Cut(strings.TrimPrefix(item.Key, topicsPrefix), "/")
		switch t := topics[id]; {
		case t == nil && len(strays) < maxUnknown:
			strays[id] = true
		case t != nil && t.Config[config.RemoteEnableKey] != "true":
			folder := path.Dir(item.Key)
			untiered[folder] = append(untiered[folder], item)
		}
		return nil
	})

	for _, folder := range slices.Sorted(maps.Keys(untiered)) {
		if late := countLate(topics[path.Base(path.Dir(folder))], path.Base(folder), untiered[folder]); late.Objects > 0 {
			v.Untiered = append(v.Untiered, late)
		}
	}

	img := s.Controller.Image() // with the topics that were created meanwhile
	topics, purges := topicsByID(img), purgesByID(img)
	for _, id := range slices.Sorted(maps.Keys(strays)) {
		if _, deleted := purges[id]; deleted {
			v.Deleted = append(v.Deleted, id)
		} else if topics[id] == nil && !isRestoring(img, id) {
			v.Unknown = append(v.Unknown, id)
		}
	}
	return v, err
}

func isRestoring(img *meta.Image, topicID string) bool {
	return slices.ContainsFunc(img.RunningTopicRestores(), func(r *meta.TopicRestore) bool { return r.ID.String() == topicID })
}

// countLate applies every marker in a folder, because only a partition's replicas know its term. t may be nil.
func countLate(t *meta.Topic, folder string, listing []bucket.Item) remotestorage.LateObjects {
	index, err := strconv.ParseUint(folder, 10, 31)
	if t == nil || err != nil || int(index) >= len(t.Partitions) {
		return remotestorage.LateObjects{}
	}

	late := remotestorage.LateObjects{Topic: t.Name, Partition: int32(index)}
	markers := tiering.ReadMarkers(bucket.Partition{Topic: t.ID, Index: late.Partition}, listing, math.MaxUint64)
	for _, item := range listing {
		text := strings.TrimSuffix(path.Base(item.Key), path.Ext(item.Key))
		if name, valid := bucket.ParseName(text); valid && markers.IsLate(name) {
			late.Objects++
			late.Bytes += item.Size
		}
	}
	return late
}

func topicsByID(img *meta.Image) map[string]*meta.Topic {
	all := make(map[string]*meta.Topic)
	for t := range img.Topics() {
		all[t.ID.String()] = t
	}
	return all
}

func purgesByID(img *meta.Image) map[string]meta.Purge {
	all := make(map[string]meta.Purge)
	for p := range img.Purges() {
		all[p.Topic.String()] = p
	}
	return all
}

var errBatchFull = errors.New("the listing has filled a batch")

// pruneTopic counts or deletes the objects of a topic id that no topic has.
//
// It lists them first, and then brings the metadata up to date. A topic is committed before its first upload, so even a
// lagging broker then knows every topic of this cluster that has written one of those objects.
func (s *Service) pruneTopic(ctx context.Context, req *remotestorage.Request) (v remotestorage.Verified, err error) {
	id, err := kafkaproto.ParseTopicID(req.TopicID)
	if err != nil || id.String() != req.TopicID {
		return v, kafkaproto.Faultf(kerr.InvalidRequest, "%.40q is not a topic id; sluice remote verify lists them", req.TopicID)
	}

	var doomed []string
	var uploaded time.Time
	err = s.Uploader.Store().List(ctx, topicsPrefix+id.String()+"/", func(item bucket.Item) error {
		if len(doomed) == pruneBatch {
			return errBatchFull
		}
		if req.Action == remotestorage.PruneTopic {
			doomed = append(doomed, item.Key)
		}
		v.Objects++
		v.Bytes += item.Size
		uploaded = item.Modified
		return nil
	})
	if err != nil && !errors.Is(err, errBatchFull) {
		return v, err
	}

	if err := task.AwaitErr(ctx, s.Controller.Refresh); err != nil {
		return v, fmt.Errorf("confirm that no topic has the id: %w", err)
	}
	if err := s.checkUnused(ctx, s.Controller.Image(), id); err != nil {
		return v, err
	}

	if req.Action == remotestorage.PlanPruneTopic && v.Objects > 0 {
		v.Topic = s.formerName(ctx, id, uploaded)
	}

	for _, key := range doomed {
		if img := s.Controller.Image(); img.Restoring() || img.RestoreUsing(id) != nil {
			return v, errRestoring
		}
		if err := s.Gate.Pass(key, gate.Command("sluice remote prune"), func() error { return s.Uploader.Store().Delete(ctx, key) }); err != nil {
			return v, err
		}
	}
	return v, nil
}

// formerName returns the topic that had an id at the time of an upload, or "" if that is not known.
func (s *Service) formerName(ctx context.Context, id kafkaproto.TopicID, uploaded time.Time) string {
	var held memory.Reservation
	defer held.Release()

	names := backup.Names{Store: s.Uploader.Store(), Image: s.Controller.Image(), Need: func(bytes int) (err error) {
		held.Release()
		held, err = memory.Reads.ReserveWithin(ctx, bytes, time.Second) // A name is not worth a longer wait.
		return err
	}}
	return names.Of(ctx, id, uploaded)
}

var errRestoring = kafkaproto.Faultf(kerr.PolicyViolation, "a restore is running, and may need these objects")

// checkUnused fails if a topic, the newest backup or another cluster may need the objects of a topic id.
func (s *Service) checkUnused(ctx context.Context, img *meta.Image, id kafkaproto.TopicID) error {
	last := img.LastBackup()
	status := s.Ownership.Status()
	purge, deleted := purgesByID(img)[id.String()]
	switch {
	case img.TopicByID(id) != nil:
		return kafkaproto.Faultf(kerr.PolicyViolation, "topic %s has this id; sluice topic delete deletes it with its objects", img.TopicByID(id).Name)
	case img.Restoring() || img.RestoreUsing(id) != nil:
		return errRestoring
	case status.State == ownership.Foreign:
		return kafkaproto.Faultf(kerr.PolicyViolation, "this cluster does not own the prefix; see sluice remote status")
	case status.State == ownership.Full:
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s", status.Problem)
	case status.Problem != "":
		return errors.New(status.Problem)
	case status.State != ownership.Owned: // The client retries, because a broker confirms the ownership some time after a start or a restore.
		return bucket.ErrNotOwner
	case deleted && last.Version > purge.Version:
		return nil
	case !deleted:
		if err := backup.CheckSeries(ctx, s.Uploader.Store(), last); err != nil || last.Sequence > 0 {
			return err
		}
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "the newest backup may still have the topic; repeat the command after the next one, which sluice remote status shows")
}
