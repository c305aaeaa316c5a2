package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/config"
)

// Kind classifies an error. It determines the exit code of a command and the status of an HTTP response.
type Kind int

// The kinds of errors.
const (
	Failed Kind = iota
	Invalid
	NotFound
	Conflict
	Denied
	Unavailable
)

// Status returns the HTTP status for the kind.
func (k Kind) Status() int {
	return [...]int{
		Failed: http.StatusInternalServerError, Invalid: http.StatusBadRequest, NotFound: http.StatusNotFound,
		Conflict: http.StatusConflict, Denied: http.StatusForbidden, Unavailable: http.StatusServiceUnavailable,
	}[k]
}

// StatusOf returns the HTTP status for an error. A request that a broker rejects permanently is a bad request.
func StatusOf(err error) int {
	switch kind, code := KindOf(err), CodeOf(err); {
	case kind == Unavailable && code == kerr.ThrottlingQuotaExceeded, code == kerr.PolicyViolation && strings.Contains(err.Error(), calls.QuotaExceeded):
		return http.StatusTooManyRequests
	case kind != Failed:
		return kind.Status()
	case retry.Retriable(err):
		return Unavailable.Status()
	case code != kerr.UnknownServerError:
		return Invalid.Status()
	}
	return Failed.Status()
}

type classifiedError struct {
	error
	kind Kind
	code *kerr.Error // not wrapped, so that a retriable code causes no retry
}

func (e *classifiedError) Unwrap() error { return e.error }

// Errorf returns an error of a kind.
func Errorf(kind Kind, format string, args ...any) error { return Codef(kind, nil, format, args...) }

// Codef is Errorf with the code that CodeOf returns.
func Codef(kind Kind, code *kerr.Error, format string, args ...any) error {
	return &classifiedError{fmt.Errorf(format, args...), kind, code}
}

// CodeOf returns the Kafka error code that describes err best.
func CodeOf(err error) *kerr.Error {
	if e, ok := errors.AsType[*classifiedError](err); ok && e.code != nil {
		return e.code
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code
	}
	return [...]*kerr.Error{
		Failed: kerr.UnknownServerError, Invalid: kerr.InvalidRequest, NotFound: kerr.ResourceNotFound,
		Conflict: kerr.InvalidRequest, Denied: kerr.ClusterAuthorizationFailed, Unavailable: kerr.BrokerNotAvailable,
	}[KindOf(err)]
}

// KindOf classifies an error.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*classifiedError](err); ok {
		return e.kind
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return kindOfCode(code)
	}
	if errors.Is(err, retry.ErrIncomplete) {
		return Unavailable
	}
	var op *net.OpError
	var dns *net.DNSError
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, &op) || errors.As(err, &dns) {
		return Unavailable
	}
	return Failed
}

func kindOfCode(k *kerr.Error) Kind {
	switch k {
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.GroupIDNotFound,
		kerr.ResourceNotFound, kerr.BrokerIDNotRegistered, kerr.TransactionalIDNotFound, kerr.InvalidProducerIDMapping:
		return NotFound
	case kerr.TopicAlreadyExists, kerr.NonEmptyGroup, kerr.GroupSubscribedToTopic,
		kerr.ReassignmentInProgress, kerr.FencedInstanceID, kerr.InvalidTxnState, kerr.ProducerFenced,
		kerr.InvalidUpdateVersion:
		return Conflict
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed,
		kerr.SecurityDisabled, kerr.PolicyViolation, kerr.TopicDeletionDisabled:
		return Denied
	case kerr.RequestTimedOut, kerr.BrokerNotAvailable, kerr.CoordinatorNotAvailable,
		kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.LeaderNotAvailable:
		return Unavailable
	}
	return Failed
}

// Explain adds a subject and the broker's message, if any, to an error. It returns nil for nil.
func Explain(subject string, err error, message string) error {
	if err == nil {
		return nil
	}
	code, ok := errors.AsType[*kerr.Error](err)
	if _, explained := errors.AsType[*groupadmin.DeniedError](err); !ok || explained {
		return fmt.Errorf("%s: %w", subject, err)
	}
	message = strings.TrimSuffix(cmp.Or(message, code.Description), ".")
	return &brokerError{code, fmt.Sprintf("%s: %s (%s)", subject, message, code.Message)}
}

// Missing returns the message for Explain if err is a denial, which does not name the permission. Otherwise it returns "".
func Missing(err error, operation, resource string) string {
	if !errors.Is(err, kerr.ClusterAuthorizationFailed) && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return ""
	}
	return fmt.Sprintf("the %s permission on the %s is missing", operation, resource)
}

// Unreadable returns the message for Explain if Fetch or ListOffsets, which have no message, reject a topic. Otherwise it returns "".
func Unreadable(err error) string {
	const stopped = "it is a view whose author has lost access; see sluice acl explain, or " + config.CheckAuthorsKey
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return "a permission on the topic is missing, or " + stopped
	case errors.Is(err, kerr.PolicyViolation):
		return stopped
	case errors.Is(err, kerr.KafkaStorageError):
		return "a disk or the object storage has failed, or an object is missing or corrupt; see sluice cluster health"
	case errors.Is(err, kerr.RequestTimedOut):
		return "the broker has timed out, and may be waiting for object storage; see sluice cluster health"
	case errors.Is(err, kerr.OffsetNotAvailable):
		return "the leader does not know the offset yet, because it is new or is still scanning a view; try again"
	}
	return ""
}

// brokerError is an explained error code. The code decides the kind and whether to retry.
type brokerError struct {
	code *kerr.Error
	text string
}

func (e *brokerError) Error() string { return e.text }
func (e *brokerError) Unwrap() error { return e.code }
