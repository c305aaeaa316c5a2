package bucket

import (
	"context"
	"fmt"
	"time"
)

// Lifecycle is a Store that may delete objects by rules of its own, or keep the data of deleted ones.
type Lifecycle interface {
	// ExpiryOf returns what the store announces for an object now.
	ExpiryOf(ctx context.Context, key string) (Expiry, error)
	// KeepsDeleted names the feature with which the store keeps the data of deleted objects, such as "versioning". It returns
	// "" unless the store confirms one. It may write and delete an object under CheckPrefix to find that out.
	KeepsDeleted(ctx context.Context) (string, error)
}

// Expiry is a store's announcement that it will delete an object. The zero value announces nothing.
type Expiry struct {
	At time.Time
	// Rule is the store's id of the rule, or "".
	Rule string
}

// Announced reports whether the store will delete the object.
func (e Expiry) Announced() bool { return !e.At.IsZero() }

// Describe returns a clause that names the rule, some objects and the date.
func (e Expiry) Describe(objects string) string {
	rule := "a lifecycle rule"
	if e.Rule != "" {
		rule = fmt.Sprintf("the lifecycle rule %.100q", e.Rule)
	}
	return fmt.Sprintf("%s expires %s on %s", rule, objects, e.At.UTC().Format(time.DateOnly))
}
