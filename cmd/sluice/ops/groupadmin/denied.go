package groupadmin

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// DeniedError is GROUP_AUTHORIZATION_FAILED with the group and the ACL operation, which the response does not name.
type DeniedError struct {
	operation string
	groups    []string
}

func (e *DeniedError) Error() string {
	const few = 5
	resource := fmt.Sprintf("at least one of the groups %q", e.groups[:min(len(e.groups), few)])
	if len(e.groups) > few {
		resource += fmt.Sprintf(" and %d more", len(e.groups)-few)
	}
	if len(e.groups) == 1 {
		resource = fmt.Sprintf("group %q", e.groups[0])
	}
	return fmt.Sprintf("the %s permission on %s is missing (GROUP_AUTHORIZATION_FAILED)", e.operation, resource)
}

// Unwrap returns the Kafka error code.
func (e *DeniedError) Unwrap() error { return kerr.GroupAuthorizationFailed }

// ExplainDenial turns GROUP_AUTHORIZATION_FAILED into a DeniedError. It returns any other error unchanged.
func ExplainDenial(err error, operation string, groups ...string) error {
	if !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return err
	}
	return &DeniedError{operation, groups}
}
