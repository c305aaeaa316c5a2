package groups

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host/finished"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groupadmin"
)

func TestMetadataIsCopiedOnlyWithItsOffset(t *testing.T) {
	p := service.Partition{Topic: "t"}
	for _, c := range []struct {
		group string
		to    int64
		want  string
	}{
		{group: "app", to: 5, want: "stream time"},
		{group: "app", to: 7},
		{group: finished.GroupPrefix + "t", to: 5},
	} {
		s := Seek{Group: c.group, copied: groupadmin.Positions{p: {Offset: 5, Metadata: "stream time"}}}
		if got := s.copiedMetadata([]Move{{Topic: "t", To: c.to}})[p]; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
