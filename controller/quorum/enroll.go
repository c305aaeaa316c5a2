package quorum

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
)

// enroll registers this broker as it is now, again and again until it is. tries have failed.
func (r *replicated) enroll(tries int) {
	c := r.c
	ended := func(err error) {
		if err == nil {
			close(r.enrolled)
			r.restoreFeatures(c.Image())
			return
		}
		if c.stopping() || c.Err() != nil {
			return
		}
		if errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.InvalidRequest) { // a retry cannot succeed
			r.fail(fmt.Errorf("register this broker: %w", err))
			return
		}
		if errors.Is(err, kerr.NotController) {
			err = fmt.Errorf("%w; check that a majority of the controller voters is running and can reach this broker at %s "+
				"(sluice.peer.advertised, or its entry in controller.quorum.voters)", err, r.g.Peer)
		}
		c.logger.Warn("failed to register this broker; retrying", "error", err)
		r.again = c.o.Clock.AfterFunc(min(retryMost<<min(tries, 4), 5*time.Second), func() { r.enroll(tries + 1) })
	}
	c.Submit(meta.InitCluster{ClusterID: c.identity.ClusterID}, func(_ meta.Result, err error) {
		if err != nil {
			ended(err)
			return
		}
		if !r.self.verify() { // the response implies that the image is current
			return
		}
		c.Submit(r.registration(), func(_ meta.Result, err error) {
			if err != nil {
				ended(err)
				return
			}
			r.self.finishRegistration(ended)
		})
	})
}

// registration describes this broker. Submit adds its features.
func (r *replicated) registration() meta.RegisterBroker {
	c := r.c
	return meta.RegisterBroker{
		ID: c.identity.NodeID, Directory: c.identity.Directory, Rack: c.o.Config.Broker().Rack,
		Endpoints: c.o.Endpoints, Peer: r.g.Peer, Incarnation: r.g.Incarnation,
		Role:       roleAt(roleOf(c.o.Config.Static()), c.Image().FeatureLevel()),
		Authorizer: authorizerAt(authorizerOf(c.o.Config.Static()), c.Image().FeatureLevel()),
		Defaults:   defaultsAt(defaultsOf(c.o.Config.Static()), c.Image().FeatureLevel()),
	}
}
