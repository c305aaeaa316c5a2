package objectstore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/log/bucket"
)

var errFound = errors.New("found an object")

// note adds a note to the last step, if the store can have rules of its own.
func (c *checker) note(ctx context.Context, ask func(context.Context, bucket.Lifecycle) (string, error)) {
	store, hasRules := c.store.(bucket.Lifecycle)
	if !hasRules || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	text, err := ask(ctx, store)
	if err != nil {
		text = "the bucket's rules are unknown: " + err.Error()
	}
	c.results[len(c.results)-1].Note = text
}

// expiryNote also tries an object of a topic, because a rule can cover only those. It knows no topic's retention, so an
// expiry is no failure here.
func (c *checker) expiryNote(ctx context.Context, store bucket.Lifecycle) (string, error) {
	const effect = "a topic with a longer retention loses records, which sluice cluster health reports"
	uploaded, err := c.uploadedExpiry(ctx, store)
	if err != nil {
		return "", err
	}
	if uploaded.Announced() {
		return uploaded.Describe("an object of a topic") + "; " + effect, nil
	}

	own, err := store.ExpiryOf(ctx, c.folder+"a/1/x")
	if !own.Announced() {
		return "", err
	}
	return own.Describe("this object") + "; if it covers topics/, " + effect, nil
}

// uploadedExpiry returns the expiry of the first data object of any topic.
func (c *checker) uploadedExpiry(ctx context.Context, store bucket.Lifecycle) (bucket.Expiry, error) {
	var key string
	err := c.store.List(ctx, "topics/", func(item bucket.Item) error {
		if !strings.HasSuffix(item.Key, bucket.DataSuffix) {
			return nil
		}
		key = item.Key
		return errFound
	})
	if !errors.Is(err, errFound) {
		return bucket.Expiry{}, err
	}

	expiry, err := store.ExpiryOf(ctx, key)
	if errors.Is(err, bucket.ErrNotFound) { // The cluster has deleted it meanwhile.
		return bucket.Expiry{}, nil
	}
	return expiry, err
}

func (c *checker) versionsNote(ctx context.Context, store bucket.Lifecycle) (string, error) {
	feature, err := store.KeepsDeleted(ctx)
	if feature == "" {
		return "", err
	}
	return fmt.Sprintf("the bucket has %s, so old versions of erased records and of the objects under %s can stay until a rule expires them",
		feature, c.folder), nil
}
