package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// createACLs handles key 30, versions 0 to 3. It responds once the ACLs are committed and this broker enforces them.
// ACL: Alter Cluster.
func (b *Broker) createACLs(r *Request) {
	req := r.Body.(*kmsg.CreateACLsRequest)
	var all, admitted []acl.Binding
	for _, c := range req.Creations {
		all = append(all, aclwire.BindingOf(c))
	}
	rejections := b.Authorizer.CheckNew(b.Controller.Image(), r.Info().principal(), all...)
	for i, err := range rejections {
		if err == nil {
			admitted = append(admitted, all[i])
		}
	}
	b.submitACLs(r, authz.Creating(r.Principal(), admitted), func(res meta.Result, err error) {
		resp := kmsg.NewPtrCreateACLsResponse()
		if err != nil {
			failCreateACLs(req, resp, err)
		} else {
			errs := res.(meta.CreateACLsResult).Errs
			for _, err := range rejections {
				if err == nil {
					err, errs = errs[0], errs[1:]
				}
				row := appendNew(&resp.Results)
				row.ErrorCode, row.ErrorMessage = kafkaproto.Code(err), cmp.Or(kafkaproto.Message(err), new(""))
			}
		}
		r.Respond(resp)
	})
}

func failCreateACLs(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, err error) {
	row := kmsg.CreateACLsResponseResult{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)}
	resp.Results = slices.Repeat([]kmsg.CreateACLsResponseResult{row}, len(req.Creations))
}

// submitACLs passes a change of the ACLs to the controller, unless this broker has no authorizer.
func (b *Broker) submitACLs(r *Request, cmd meta.Command, done func(meta.Result, error)) {
	if b.Authorizer == nil {
		done(nil, errNoAuthorizer)
		return
	}
	b.Controller.SubmitFor(r.memoryOwner(), cmd, done)
}
