package api

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// alterUserScramCredentials handles key 51, version 0. A salted password is enough to log in, so only the keys
// derived from it are forwarded and stored.
func (b *Broker) alterUserScramCredentials(r *Request) {
	req := r.Body.(*kmsg.AlterUserSCRAMCredentialsRequest)
	var changes []meta.ScramChange
	for _, d := range req.Deletions {
		credential := meta.ScramCredential{User: d.Name, Mechanism: meta.ScramMechanism(d.Mechanism)}
		changes = append(changes, meta.ScramChange{Credential: credential, Delete: true})
	}
	for _, u := range req.Upsertions {
		credential := meta.ScramCredential{
			User: u.Name, Mechanism: meta.ScramMechanism(u.Mechanism), Iterations: u.Iterations, Salt: bytes.Clone(u.Salt),
		}
		changes = append(changes, meta.ScramChange{Credential: authn.WithKeys(credential, u.SaltedPassword)})
	}
	isOwnCommand := calls.AllCredentials.Has(&req.UnknownTags)
	if isOwnCommand && len(changes) == 2 {
		changes[0].Credential.Origin = meta.ScramPaired
		changes[1].Credential.Origin = meta.ScramPaired
	}
	r.Recycle()

	before := b.Controller.Image()
	changes, withheld := b.withholdLastSuperUser(changes)
	b.Controller.SubmitFor(r.memoryOwner(), meta.AlterScramCredentials{Changes: changes}, func(result meta.Result, err error) {
		altered, _ := result.(meta.ScramCredentialsAltered)
		if err != nil {
			altered.Users = nil
			for _, change := range changes {
				altered.Users = append(altered.Users, meta.AlteredUser{Name: change.Credential.User, Err: err})
			}
		}
		resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
		for _, user := range withoutRepeats(append(altered.Users, withheld...), func(u *meta.AlteredUser) string { return u.Name }) {
			if user.Err == nil && !isOwnCommand {
				b.warnOfOldPair(before, user.Name)
			}
			resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
				User: user.Name, ErrorCode: kafkaproto.Code(user.Err), ErrorMessage: kafkaproto.Message(user.Err),
			})
		}
		r.Respond(resp)
	})
}
