package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestUpdateFeatures lowers a level where that is allowed, raises it again, and refuses what is not known.
func TestUpdateFeatures(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	const name = "transaction.version"
	eachVersion(t, kmsg.UpdateFeatures, func(t *testing.T, v int16) {
		for i, x := range []struct {
			feature  string
			level    int16
			down     bool
			validate bool
			want     *kerr.Error
			after    int16
		}{
			{name, 1, false, false, kerr.InvalidUpdateVersion, 2},
			{name, 3, false, false, kerr.InvalidUpdateVersion, 2},
			{"no.such", 1, false, false, kerr.InvalidUpdateVersion, 2},
			{name, 1, true, true, nil, 2},
			{name, 1, true, false, nil, 1},
			{name, 2, false, false, nil, 2},
		} {
			if x.validate && v == 0 {
				continue
			}
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.ValidateOnly = x.validate
			u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			u.Feature, u.MaxVersionLevel, u.AllowDowngrade, u.UpgradeType = x.feature, x.level, x.down, 1
			if x.down {
				u.UpgradeType = 2
			}
			req.FeatureUpdates = append(req.FeatureUpdates, u)
			resp := ask[*kmsg.UpdateFeaturesResponse](c, req, v)
			wantCode(t, x.feature, resp.ErrorCode, x.want)
			if rows := len(resp.Results); rows != 0 && v == 2 || rows != 1 && v < 2 && x.want == nil {
				t.Errorf("case %d: %+v", i, resp)
			}
			if got := r.broker.Controller.Image().Feature(name); got != x.after {
				t.Errorf("case %d: level %d", i, got)
			}
		}
	})
}
