package api

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// compat/suites/diff/testdata/kafka3.txt compares the versions that Kafka 4 removed with Kafka 3.9. These tests cover what Kafka lacks.

func TestListOffsetsV0OfView(t *testing.T) {
	r := newRig(t, rigOptions{})
	source, view := r.viewOf(1)
	r.regions(source, 0, 1000, "us", "eu", "us")
	r.regions(source, 0, 2000, "eu", "us", "us")
	c := r.dial()

	for at, want := range map[int64][]int64{listLatest: {4, 0}, listEarliest: {0}, 1500: nil, 2001: {4, 0}} {
		req := listRequest(view, 0, at)
		req.Topics[0].Partitions[0].MaxNumOffsets = math.MaxInt32
		if got := c.listOne(0, req); got.ErrorCode != 0 || !slices.Equal(got.OldStyleOffsets, want) {
			t.Errorf("at %d: %+v, want offsets %v", at, got, want)
		}
	}
}

func TestListOffsetsV0OfTieredTopic(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		r.offload()
		c := r.dial()
		list := func(at int64, want ...int64) (loads int) {
			req := listRequest(r.in, 0, at)
			req.Topics[0].Partitions[0].MaxNumOffsets = math.MaxInt32
			return r.run(nil, func() {
				if got := c.listOne(0, req); got.ErrorCode != 0 || !slices.Equal(got.OldStyleOffsets, want) {
					t.Errorf("at %d: %+v, want offsets %v", at, got, want)
				}
			})
		}

		localStart := int64(r.in.Partitions[0].Log().LocalStart())
		if loads := list(listEarliest, 0) + list(listLatest, r.end, localStart, 0); loads != 0 {
			t.Errorf("the start and the end took %d downloads", loads)
		}
		if list(r.epochMs) == 0 {
			t.Error("the first record was not in object storage")
		}
	})
}

// A repeated partition would multiply the list of its segments in the response.
func TestListOffsetsV0RejectsRepeatedPartition(t *testing.T) {
	r := newRig(t, rigOptions{})
	req := listRequest(r.create("t", 1), 0, listLatest)
	req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 2)

	wantCode(t, "twice", r.dial().listOne(0, req).ErrorCode, kerr.InvalidRequest)
}

func TestVersionRemedyFitsTheCause(t *testing.T) {
	for _, x := range []struct {
		key     kmsg.Key
		version int16
		want    string
	}{
		{key: kmsg.Produce, version: 2, want: "record format"},
		{key: kmsg.Produce, version: 1, want: "replace a library that has no newer format"},
		{key: kmsg.Fetch, version: 3, want: "record format"},
		{key: kmsg.OffsetCommit, version: 0, want: "ZooKeeper"},
		{key: kmsg.OffsetFetch, version: 0, want: "ZooKeeper"},
		{key: kmsg.ShareFetch, version: 0, want: "upgrade the client's library"},
		{key: kmsg.Produce, version: 99, want: "newer than this broker"},
	} {
		if got := versionRemedy(lookup(Supported, int16(x.key)), x.version); !strings.Contains(got, x.want) {
			t.Errorf("%s version %d: %q lacks %q", x.key.Name(), x.version, got, x.want)
		}
	}
}
