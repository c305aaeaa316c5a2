package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// A fail-back replaces the former primary's topics with mirrored ones, while its transactions may still be open.
func TestLocalTransactionEndsAfterFailBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, target := startSite(t, 1), startSite(t, 1)
		source.Sluice("topic create orders")
		source.write(source.Connect(), "orders", 0, 3)
		target.Sluice("topic create orders")
		open := target.begin("left-open", "orders", 0)
		target.Sluice("topic delete orders --yes")
		target.Sluice("mirror create m --from " + source.Bootstrap)
		target.awaitCopy(source, "orders")

		target.Must(open.EndTransaction(t.Context(), kgo.TryAbort))
		target.Await("CompleteAbort", "txn describe left-open -o json")
		target.equals(source, false, "orders")
	})
}
