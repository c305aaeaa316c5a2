package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/erasure"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
)

// administratorKey marks the context of a caller with Alter on the cluster. No ACL covers the objects of a deleted
// topic, whose name is unknown, so only a caller that may change ACLs learns which keys they have.
// Its value is erasure.Search.MayDescribe.
type administratorKey struct{}

// searchFiles serves Query.Files, with the permission, the memory and the turns of a lookup.
func (f *finding) searchFiles(ctx context.Context) (*records.Answer, error) {
	files := host.Find[*erasure.Files](f.b.Features)
	if files == nil {
		return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "this broker is starting")
	}
	s := erasure.Search{FileQuery: f.q.Files, Topic: f.topic.ID, Need: func(n int) error { return f.need(ctx, n) }}
	if f.b.Remote.Enabled() {
		s.Objects = f.b.Remote.Uploader.Store()
		s.Uploader = f.b.Remote.Uploader
		s.Lifecycle = f.b.Remote.Lifecycle
		s.MayDescribe, s.Administrator = ctx.Value(administratorKey{}).(func(string) bool)
		state := f.b.Remote.Ownership.Status().State // An unmounted or foreign prefix looks empty.
		if s.Bucket && state != ownership.Owned && f.b.Controller.Image().RemoteOwner().Established {
			return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "the ownership of sluice.remote.url is not confirmed: %s", state)
		}
	}
	defer f.b.enterFind(ctx)()
	result, err := files.Search(ctx, s)
	if err != nil {
		return nil, err
	}
	return &records.Answer{Topic: f.topic.Name, TopicID: f.topic.ID.String(), Files: result}, nil
}
