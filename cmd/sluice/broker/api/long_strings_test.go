package api

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestMessageThatQuotesALongValue checks that the message fits a string of the protocol, and keeps its reason.
func TestMessageThatQuotesALongValue(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	for _, version := range []int16{4, 7} {
		for _, value := range []string{strings.Repeat("x", math.MaxInt16), strings.Repeat("€", math.MaxInt16/3)} {
			got := ask[*kmsg.CreateTopicsResponse](c, createRequest("t", 1, 1, "retention.ms", value), version).Topics[0]
			wantCode(t, "create", got.ErrorCode, kerr.InvalidConfig)
			if text := *got.ErrorMessage; len(text) > math.MaxInt16 || !utf8.ValidString(text) || !strings.Contains(text, "Not a number") {
				t.Errorf("version %d: %d bytes that end in %q", version, len(text), text[max(0, len(text)-100):])
			}
		}
	}
}

func TestAppendCannotOutgrowAString(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	wantCode(t, "create", ask[*kmsg.CreateTopicsResponse](c, createRequest("t", 1, 1), 7).Topics[0].ErrorCode, nil)
	for round, want := range []*kerr.Error{nil, kerr.InvalidConfig} {
		var replicas []string
		for i := range 3000 {
			replicas = append(replicas, fmt.Sprint(i, ":", round))
		}
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
				Name: "leader.replication.throttled.replicas", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new(strings.Join(replicas, ",")),
			}},
		}}
		wantCode(t, "append", ask[*kmsg.IncrementalAlterConfigsResponse](c, req, 1).Resources[0].ErrorCode, want)
	}
}
