package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/objects"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// addObjectStorage adds the problems that the brokers report. A broker of an earlier release rejects the request, so
// a failure counts only if a broker is known to have object storage.
func (r *HealthReport) addObjectStorage(ctx context.Context, c *service.Client, v *View, brokers []int32) {
	report, err := objects.Ask(ctx, c, brokers, remotestorage.Request{Action: remotestorage.Check})
	for _, p := range report.Problems {
		r.Degraded = append(r.Degraded, Symptom{
			Kind: p.Kind, Brokers: p.Brokers, Partitions: append([]string{}, p.Partitions...),
			Text: fmt.Sprintf("object storage on broker %s: %s", joinIDs(p.Brokers), p.Text),
		})
	}
	switch {
	case err == nil || !slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.settings[config.RemoteURLKey] != "" }):
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		r.Notes = append(r.Notes, "object storage is not checked without the Describe permission on the cluster")
	default:
		r.Notes = append(r.Notes, fmt.Sprintf("object storage is not checked: %v", err))
	}
	if len(report.Problems) > 0 {
		r.Todo = append(r.Todo, "see sluice remote status; sluice remote verify lists the offsets of each bad object")
	}
}
