package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// remoteStorage handles key 15004, version 0, which is a Sluice extension (docs/backup-and-migration/tiering.md).
// ACL: Describe Cluster, which shows all topics as in DescribeLogDirs. Verifying a topic costs as much as reading it,
// and needs Read Topic too. Claiming and pruning need Alter Cluster.
func (b *Broker) remoteStorage(r *Request) {
	b.spawn(func() {
		resp := new(remotestorage.Response)
		err := b.remoteAction(r, r.Body.(*remotestorage.Request), resp)
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
	})
}

func (b *Broker) remoteAction(r *Request, req *remotestorage.Request, resp *remotestorage.Response) (err error) {
	op := acl.Describe
	if req.Action == remotestorage.Claim || req.Action == remotestorage.Prune || req.Action == remotestorage.PruneTopic {
		op = acl.Alter
	}
	if err := r.check(op, acl.Cluster()); err != nil {
		return err
	}
	ctx := connContext{context.Background(), r.Conn}
	switch {
	case b.Remote == nil:
		return kerr.BrokerNotAvailable
	case req.Action == remotestorage.Check:
		resp.Broker = b.Remote.Check()
		resp.Broker.Problems = append(b.Remote.ControllerProblems(ctx), resp.Broker.Problems...)
		return nil
	case req.Action == remotestorage.Describe:
		if resp.Broker = b.Remote.Describe(req.Topics); len(req.Topics) == 0 { // a listing of topics must not wait for peers
			resp.Broker.Problems = append(b.Remote.ControllerProblems(ctx), resp.Broker.Problems...)
		}
		return nil
	case req.Action == remotestorage.Verify && len(req.Topics) > 0:
		if err := r.check(acl.Read, acl.Topic(req.Topics[0])); err != nil {
			return err
		}
	}
	resp.Verified, err = b.Remote.Run(ctx, req)
	if op == acl.Alter {
		r.changed(acl.Cluster(), kafkaproto.Code(err), "%s object storage %q", req.Action, b.Config.Broker().Remote.URL)
	}
	return err
}
