package group

import (
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

const (
	// maxRecordBytes caps the group record well below the largest batch that brokers replicate.
	maxRecordBytes = 64 << 20
	// sizeWarningInterval limits warnings about oversized groups, whose members retry continuously.
	sizeWarningInterval = 10 * time.Second
	// endedKeptMs is how long the end of a transaction is tracked per producer.
	endedKeptMs = 300_000
)

// MaxMessageBytesOf returns an Options.MaxMessageBytes that follows the cluster's metadata and settings.
func MaxMessageBytesOf(image func() *meta.Image, settings *config.Resolver) func() int {
	return func() int {
		if t := image().Topic(OffsetsTopic); t != nil {
			return t.Settings(settings).MaxMessageBytes
		}
		return settings.Layers().Topic(nil).MaxMessageBytes
	}
}

// recordLimit returns the size limit of a group record, given max.message.bytes of OffsetsTopic. Only new
// records are checked against it: replay accepts any size.
func (c *Config) recordLimit(maxMessageBytes int) int {
	return max(c.MaxGroupRecordBytes, min(maxMessageBytes, maxRecordBytes))
}

// warnTooLarge explains MESSAGE_TOO_LARGE in the log, because JoinGroup and SyncGroup responses carry no message.
func (s *Service) warnTooLarge(group string) {
	if !s.mayWarn(&s.nextSizeWarning) {
		return
	}
	s.log.Warn("group cannot rebalance because its metadata is too large; raise max.message.bytes of "+OffsetsTopic,
		"group", group[:min(len(group), 256)], "limit_bytes", s.o.Config.recordLimit(s.o.MaxMessageBytes()))
}

// warnShareGroup explains why a consumer cannot join, because the error that it gets does not.
func (s *Service) warnShareGroup(group string, c Client) {
	if s.mayWarn(&s.nextShareWarning) {
		s.log.Warn("an ordinary consumer tried to join a share group, such as a queue's; use a share consumer or "+
			"`sluice queue work`, or give the consumer another group.id", "group", group[:min(len(group), 256)], "client_id", c.ID[:min(len(c.ID), 256)])
	}
}

func (s *Service) mayWarn(nextMs *atomic.Int64) bool {
	now, next := s.o.Clock.Now(), nextMs.Load()
	return now.UnixMilli() >= next && nextMs.CompareAndSwap(next, now.Add(sizeWarningInterval).UnixMilli())
}

// expireEndedTxns bounds Machine.ended. An offset commit that was verified before an expired entry must be
// verified again, whichever producer sent it.
func (m *Machine) expireEndedTxns() {
	for id, end := range m.ended {
		if m.env.Now.Steady-end.steady > endedKeptMs {
			m.since = max(m.since, end.at)
			delete(m.ended, id)
		}
	}
}
