package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// standIn serves a Java client that expects an absent broker at this address, and reports whether it does. At
// REBOOTSTRAP_REQUIRED, version 4.4 can discard its other responses, and a transactional producer then waits forever.
func (r *Request) standIn(req *kmsg.ApiVersionsRequest) bool {
	b, expected := r.broker, kafkaproto.NodeID(req.NodeID)
	isAbsent := b.Controller.Image().HasRegistered(expected) && !b.hears(expected)
	if !isAbsent || req.ClientSoftwareName != "apache-kafka-java" || b.controllerEndpoint.serves(r.Conn) {
		return false
	}

	r.Info().activity.referral.standsFor.Store(&expected)
	return true
}

// outlastsAbsence reports whether the broker that the client expects on this connection has returned. The client would
// otherwise keep sending that broker's requests here.
func (r *Request) outlastsAbsence() bool {
	expected := r.Info().activity.referral.standsFor.Load()
	return expected != nil && r.broker.hears(*expected)
}
