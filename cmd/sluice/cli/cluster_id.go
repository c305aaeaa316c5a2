package cli

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/worker"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// clusterIDTimeout is short, because the id only improves a message.
const clusterIDTimeout = 2 * time.Second

// watchClusterID returns a function that replaces the error of a vanished topic, if the client has since reached another cluster.
func (e *env) watchClusterID(c *client) func(error) error {
	read := func() string {
		ctx, cancel := context.WithTimeout(e.ctx, roundtrip.Extend(e.ctx, clusterIDTimeout))
		defer cancel()
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.Client)
		if err != nil || resp.ClusterID == nil {
			return ""
		}
		return *resp.ClusterID
	}
	before := read()
	return func(err error) error {
		if before == "" || !errors.Is(err, worker.ErrDeleted) && !errors.Is(err, kerr.UnknownTopicID) {
			return err
		}
		if now := read(); now != "" && now != before {
			return failf(codeOf(err), "the cluster id has changed from %s to %s, so the brokers' address now leads to another cluster; "+
				"to use that cluster, repeat the command", before, now)
		}
		return err
	}
}
