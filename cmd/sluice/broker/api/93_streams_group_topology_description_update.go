package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsGroupTopologyDescriptionUpdate handles key 93, version 0 (KIP-1331). Kafka stores a description only through
// a Java plugin. Like Kafka without that plugin, the broker never requests a description and rejects any that it
// receives. ACL: Read Group.
func (*Broker) streamsGroupTopologyDescriptionUpdate(r *Request) {
	resp := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ErrorMessage = kmsg.StringPtr("The broker does not store topology descriptions.")
	r.Respond(resp)
}
