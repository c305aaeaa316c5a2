package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListConfigResources(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	c := r.dial()
	set := c.incrementally(1, false, kmsg.ConfigResourceTypeGroupConfig, "g", alteration{"share.order", opSet, "key"})
	wantCode(t, "set", set.ErrorCode, nil)
	for _, x := range []struct {
		version int16
		types   []int8
		want    []string
	}{
		{0, nil, nil}, {1, nil, []string{"32 g", "8 7", "4 7", "2 t"}}, {1, []int8{2, 32, 2}, []string{"32 g", "2 t"}},
	} {
		resp := ask[*kmsg.ListConfigResourcesResponse](c, &kmsg.ListConfigResourcesRequest{ResourceTypes: x.types}, x.version)
		var got []string
		for _, resource := range resp.ConfigResources {
			got = append(got, fmt.Sprint(resource.Type, " ", resource.Name))
		}
		if resp.ErrorCode != 0 || !slices.Equal(got, x.want) {
			t.Errorf("v%d, types %v: got %q and code %d, want %q", x.version, x.types, got, resp.ErrorCode, x.want)
		}
	}
}
