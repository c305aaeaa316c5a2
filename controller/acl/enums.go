package acl

import "strconv"

// Operation is an action on a resource.
type Operation int8

// The operations, with Kafka's numbers. AnyOperation is valid only in a Filter.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// String returns Kafka's name of the operation.
func (o Operation) String() string {
	return enumName(int8(o), "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
		"DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit")
}

// Implies reports whether allowing o also allows a different operation.
func (o Operation) Implies(other Operation) bool {
	return other == Describe && (o == Read || o == Write || o == Delete || o == Alter) ||
		other == DescribeConfigs && o == AlterConfigs
}

// ResourceType is a kind of resource.
type ResourceType int8

// The resource types, with Kafka's numbers. AnyType is valid only in a Filter.
const (
	AnyType ResourceType = iota + 1
	TypeTopic
	TypeGroup
	TypeCluster
	TypeTransactionalID
	TypeDelegationToken
	TypeUser
)

// String returns Kafka's name of the resource type.
func (t ResourceType) String() string {
	return enumName(int8(t), "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User")
}

// Operations returns the operations that apply to resources of the type.
func (t ResourceType) Operations() []Operation {
	switch t {
	case TypeTopic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case TypeGroup:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case TypeCluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TypeTransactionalID:
		return []Operation{Write, Describe, TwoPhaseCommit}
	case TypeDelegationToken:
		return []Operation{Describe}
	case TypeUser:
		return []Operation{CreateTokens, DescribeTokens}
	}
	return nil
}

// Pattern determines how a resource name is compared.
type Pattern int8

// The pattern types, with Kafka's numbers. AnyPattern and Match are valid only in a Filter, where Match selects
// every binding that applies to the named resource.
const (
	AnyPattern Pattern = iota + 1
	Match
	Literal
	Prefixed
)

// String returns Kafka's name of the pattern type.
func (p Pattern) String() string { return enumName(int8(p), "Any", "Match", "Literal", "Prefixed") }

// Permission is the effect of a binding.
type Permission int8

// The permissions, with Kafka's numbers. AnyPermission is valid only in a Filter.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

// String returns Kafka's name of the permission.
func (p Permission) String() string {
	if p == Block {
		return "Block"
	}
	return enumName(int8(p), "Any", "Deny", "Allow")
}

// enumName returns the name of a value of an enumeration that starts at 1.
func enumName(value int8, names ...string) string {
	if value < 1 || int(value) > len(names) {
		return "Unknown(" + strconv.Itoa(int(value)) + ")"
	}
	return names[value-1]
}
