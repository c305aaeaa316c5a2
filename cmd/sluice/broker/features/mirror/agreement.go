package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// agreedSettings returns, by name, the resources that two brokers of the source (or its only one) describe alike, and an
// error unless those are all. A broker that is cut off or has a full disk still describes its old settings (M13).
func (s source) agreedSettings(ctx context.Context, resources []kmsg.DescribeConfigsRequestResource) (map[string]*kmsg.DescribeConfigsResponseResource, error) {
	brokers := s.DiscoveredBrokers()
	rand.Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
	agreed, votes := make(map[string]*kmsg.DescribeConfigsResponseResource), make(map[string]int)
	cause := errors.New("no two of its brokers describe the same settings; check their disks and their connections to the controller")
	for _, b := range brokers {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = resources
		resp, err := b.RetriableRequest(ctx, req)
		if err != nil {
			cause = err
			continue
		}
		for _, described := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			vote := storedSettings(described)
			if votes[vote]++; votes[vote] == min(2, len(brokers)) {
				agreed[described.ResourceName] = &described
			}
		}
		resources = slices.DeleteFunc(slices.Clone(resources), func(r kmsg.DescribeConfigsRequestResource) bool { return agreed[r.ResourceName] != nil })
		if len(resources) == 0 {
			return agreed, nil
		}
	}
	return agreed, explain(cause)
}

// storedSettings spells out the part of a description that comes from the metadata. Brokers may differ in the rest.
func storedSettings(described kmsg.DescribeConfigsResponseResource) string {
	var stored []string
	for _, c := range described.Configs {
		if c.Value != nil && (c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Source == kmsg.ConfigSourceGroupConfig ||
			c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig) {
			stored = append(stored, c.Name+"="+*c.Value)
		}
	}
	slices.Sort(stored)
	return fmt.Sprintf("%q %d %q", described.ResourceName, described.ErrorCode, stored)
}
