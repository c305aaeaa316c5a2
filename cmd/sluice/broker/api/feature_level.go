package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// checkBrokersReachable rejects an upgrade of sluice.version while a broker is down but not fenced yet.
// The controller itself rejects the upgrade for brokers that the metadata shows as offline.
func (b *Broker) checkBrokersReachable(cmd meta.UpdateFeatures) error {
	img := b.Controller.Image()
	for _, u := range cmd.Updates {
		if u.Name != feature.Name || feature.Level(u.Level) <= img.FeatureLevel() {
			continue
		}
		for _, n := range img.Nodes() {
			if n.Active() && !b.up(n.ID) {
				return kafkaproto.Faultf(kerr.InvalidUpdateVersion,
					"Invalid update version %d for feature %s. Broker %d is offline.", u.Level, u.Name, n.ID)
			}
		}
	}
	return nil
}

// addFeatureStatus adds the level of each registered broker to the response if the request asks for it.
func (b *Broker) addFeatureStatus(req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse) {
	if !calls.FeatureStatus.Has(&req.UnknownTags) {
		return
	}
	img := b.Controller.Image()
	status := feature.Status{Finalized: img.FeatureLevel()}
	for _, n := range img.Nodes() {
		status.Brokers = append(status.Brokers, feature.BrokerStatus{
			ID: n.ID, Supported: n.FeatureLevel(), Online: n.Active() && b.up(n.ID), Controller: !n.IsBroker(),
		})
	}
	calls.FeatureStatus.Put(&resp.UnknownTags, status)
}
