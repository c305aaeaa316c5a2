package calls

import "github.com/sluicelog/sluice/controller/acl"

// Call declares a private request that travels as a tag of DescribeCluster, with the query Q and the response R.
type Call[Q, R any] struct {
	Tag[Q, R]
	// Name is the noun for an R in messages.
	Name string
	// Needs lists the operations that the client must be allowed: on the cluster, or on the resource that On returns.
	Needs []acl.Operation
	On    func(Q) acl.Resource
	// Instead, if set, may return a permission that replaces Needs for a query.
	Instead func(Q) (acl.Operation, acl.Resource, bool)
	// MaxQuery is the size in bytes of the largest valid query. If it is 0, the handler gets the zero Q.
	MaxQuery int
	// Alone means that any type of endpoint serves the call, and that the response has no brokers and no other call.
	Alone bool
	// Unguarded lets a call that is Alone pass a controller listener that rejects anonymous clients.
	Unguarded bool

	// The other fields keep the forms of released calls, and a new call sets none. The broker then audits a denial and
	// rejects the request with Kafka's error for it, or with INVALID_REQUEST for an invalid query.

	Denial Denial
	// DeniedField, with Omit, is the field that is true in the otherwise empty R that a denied client gets.
	DeniedField func(*R) *bool
	// IgnoreInvalid treats a request with an invalid query as one without the call.
	IgnoreInvalid bool
}

// Denial is the broker's response to a client that lacks a permission.
type Denial int

// The forms of denial. Only Reject reaches the audit log and the client history.
const (
	Reject          Denial = iota // an error code for the whole request
	RejectUnaudited               // the same code
	Omit                          // the response without the call's result
)
