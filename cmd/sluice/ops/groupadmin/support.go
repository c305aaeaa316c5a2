package groupadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func apiVersions(ctx context.Context, broker kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice", "admin"
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// finalized returns the finalized features. It fails if the cluster is a Sluice cluster below a level.
func (a Admin) finalized(ctx context.Context, level feature.Level, subject string) (map[string]int16, error) {
	resp, err := retry.Value(ctx, func() (*kmsg.ApiVersionsResponse, error) { return apiVersions(ctx, a.cl) })
	if err != nil {
		return nil, err
	}
	finalized := make(map[string]int16)
	for _, f := range resp.FinalizedFeatures {
		finalized[f.Name] = f.MaxVersionLevel
	}
	if slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature.Name
	}) {
		err = feature.Level(finalized[feature.Name]).Require(level, subject)
	}
	return finalized, err
}

// HasLevel reports whether the cluster is a Sluice cluster that has finalized a level.
func (a Admin) HasLevel(ctx context.Context, level feature.Level) (bool, error) {
	finalized, err := a.finalized(ctx, feature.Base, "")
	return feature.Level(finalized[feature.Name]) >= level, err
}

// RequireLevel fails if the cluster is a Sluice cluster that has not finalized a level.
func (a Admin) RequireLevel(ctx context.Context, level feature.Level, subject string) error {
	_, err := a.finalized(ctx, level, subject)
	return err
}

var errSharesDisabled = errors.New("the cluster does not support share groups: the feature share.version is not enabled")

// LacksShareGroups reports whether the cluster is known not to support share groups. A failed request proves nothing.
func (a Admin) LacksShareGroups(ctx context.Context) bool {
	err := a.CheckShareSupport(ctx)
	return errors.Is(err, errSharesDisabled) || errors.Is(err, kerr.UnsupportedVersion)
}

// CheckShareSupport explains why the cluster does not accept share consumers, or returns nil.
func (a Admin) CheckShareSupport(ctx context.Context) error {
	finalized, err := a.finalized(ctx, feature.Level3, "A share group")
	if err == nil && finalized["share.version"] < 1 {
		return errSharesDisabled
	}
	return err
}
