package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
)

// describeUserScramCredentials handles key 50, version 0. It returns the mechanisms and iterations of the named
// users, or of all users if the request names none.
func (b *Broker) describeUserScramCredentials(r *Request) {
	users := r.Body.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	resp.ErrorMessage = new("")
	image := b.Controller.Image()
	if len(users) == 0 {
		for credentials := range image.ScramUsers() {
			resp.Results = append(resp.Results, describeScramUser(credentials[0].User, credentials, 1))
		}
	}
	counts := make(map[string]int)
	for _, user := range users {
		counts[user.Name]++
	}
	for _, user := range withoutRepeats(users, func(u *kmsg.DescribeUserSCRAMCredentialsRequestUser) string { return u.Name }) {
		resp.Results = append(resp.Results, describeScramUser(user.Name, image.ScramCredentials(user.Name), counts[user.Name]))
	}
	r.Respond(resp)
}

func describeScramUser(name string, credentials []meta.ScramCredential, mentions int) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name, ErrorMessage: new("")}
	switch {
	case mentions > 1:
		result.ErrorCode = kerr.DuplicateResource.Code
		*result.ErrorMessage = fmt.Sprintf("Cannot describe SCRAM credentials for the same user twice in a single request: %.1024s", name)
	case len(credentials) == 0:
		result.ErrorCode = kerr.ResourceNotFound.Code
		*result.ErrorMessage = fmt.Sprintf("Attempt to describe a user credential that does not exist: %.1024s", name)
	default:
		for _, c := range credentials {
			result.CredentialInfos = append(result.CredentialInfos,
				kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(c.Mechanism), Iterations: c.Iterations})
		}
	}
	return result
}
