package api

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
)

func TestTopicsAreDescribedTogetherAsAlone(t *testing.T) {
	r := newRig(t, rigOptions{})
	rng := rand.New(rand.NewPCG(1, 0))
	settings := [][]string{nil, {"retention.ms", "60000"}, {"retention.ms", "70000"}, {"retention.ms", "60000", "cleanup.policy", "compact"}}
	selections := [][]string{nil, {"retention.ms"}, {"cleanup.policy", "retention.ms"}, {"cleanup.policy retention.ms"}}

	var resources []kmsg.DescribeConfigsRequestResource
	for i := range 30 {
		name := fmt.Sprint("t", i)
		r.create(name, 1, settings[rng.IntN(len(settings))]...)
		r.create(name+"-view", -1, config.ViewSource, name, config.ViewFilter, "key = 'a'")

		keys := selections[rng.IntN(len(selections))]
		resources = append(resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys},
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name + "-view"},
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name})
	}

	c := r.dial()
	for version := range int16(5) {
		describe := func(some ...kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsResponseResource {
			return ask[*kmsg.DescribeConfigsResponse](c, &kmsg.DescribeConfigsRequest{Resources: some, IncludeSynonyms: true}, version).Resources
		}

		together := describe(resources...)
		for i, resource := range resources {
			if alone := describe(resource)[0]; alone.ErrorCode != 0 || !reflect.DeepEqual(together[i], alone) {
				t.Fatalf("version %d describes %s as %+v, and alone as %+v", version, resource.ResourceName, together[i], alone)
			}
		}
	}
}
