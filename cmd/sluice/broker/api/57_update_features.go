package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// updateFeatures answers key 57, versions 0 to 2: finalizes levels of features, all or none (KIP-584).
//
// v0 allows a downgrade by a flag, v1 names its type and brings validate_only; v2 leaves out the rows of
// the single features, which say nothing. ACL: Alter Cluster.
func (b *Broker) updateFeatures(r *Request) {
	req := r.Body.(*kmsg.UpdateFeaturesRequest)
	cmd := meta.UpdateFeatures{ValidateOnly: req.ValidateOnly}
	for _, f := range req.FeatureUpdates {
		u := meta.FeatureUpdate{Name: f.Feature, Level: f.MaxVersionLevel, Type: meta.FeatureUpgradeType(f.UpgradeType)}
		if r.Version == 0 {
			u.Type = meta.FeatureUpgrade
			if f.AllowDowngrade {
				u.Type = meta.FeatureSafeDowngrade
			}
		}
		cmd.Updates = append(cmd.Updates, u)
	}
	respond := func(_ meta.Result, err error) {
		resp := kmsg.NewPtrUpdateFeaturesResponse()
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		if err == nil && r.Version <= 1 {
			for _, f := range req.FeatureUpdates {
				rf := kmsg.NewUpdateFeaturesResponseResult()
				rf.Feature, rf.ErrorMessage = f.Feature, kmsg.StringPtr("NONE") // so Kafka says
				resp.Results = append(resp.Results, rf)
			}
		}
		b.addFeatureStatus(req, resp)
		r.Respond(resp)
	}
	if err := b.checkBrokersReachable(cmd); err != nil {
		respond(nil, err)
		return
	}
	b.Controller.SubmitFor(r.memoryOwner(), cmd, respond)
}
