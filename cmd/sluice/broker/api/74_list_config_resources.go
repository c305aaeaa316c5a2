package api

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
)

// configResourceTypes are the resource types that have settings, in the order of Kafka's response.
var configResourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeTopic,
}

// listConfigResources handles key 74, versions 0 and 1 (KIP-1142). Version 0 lists only client metrics
// subscriptions. In version 1 an empty list of types means all. ACL: DescribeConfigs Cluster.
func (b *Broker) listConfigResources(r *Request) {
	wanted := r.Body.(*kmsg.ListConfigResourcesRequest).ResourceTypes
	if r.Version == 0 {
		wanted = []int8{int8(kmsg.ConfigResourceTypeClientMetrics)}
	}
	resp := kmsg.NewPtrListConfigResourcesResponse()
	for _, kind := range wanted {
		if !slices.Contains(configResourceTypes, kmsg.ConfigResourceType(kind)) {
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			r.Respond(resp)
			return
		}
	}
	img := b.Controller.Image()
	for _, kind := range configResourceTypes {
		if len(wanted) > 0 && !slices.Contains(wanted, int8(kind)) {
			continue
		}
		for _, name := range configResourceNames(img, kind) {
			resp.ConfigResources = append(resp.ConfigResources,
				kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
		}
	}
	r.Respond(resp)
}

func configResourceNames(img *meta.Image, kind kmsg.ConfigResourceType) []string {
	var names []string
	switch kind {
	case kmsg.ConfigResourceTypeGroupConfig:
		names = slices.Collect(img.ConfiguredGroups())
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		for _, n := range img.Brokers() {
			names = append(names, strconv.Itoa(int(n.ID)))
		}
	case kmsg.ConfigResourceTypeClientMetrics:
		names = img.ClientMetricsNames()
	case kmsg.ConfigResourceTypeTopic:
		for t := range img.Topics() {
			if !img.Seeding(t) {
				names = append(names, t.Name)
			}
		}
	}
	return names
}
