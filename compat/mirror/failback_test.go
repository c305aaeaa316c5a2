package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A fail-back replaces the former primary's topics with mirrored ones, while its transactions may still be open.
func TestLocalTransactionEndsAfterFailBack(t *testing.T) {
	t.Parallel()
	source, target := startSite(t, 1), startSite(t, 1)
	source.run("topic create orders")
	source.write(source.client(), "orders", 0, 3)
	target.run("topic create orders")
	open := target.begin("left-open", "orders", 0)
	target.run("topic delete orders --yes")
	target.run("mirror create m --from " + source.servers)
	target.awaitCopy(source, "orders")

	target.check(open.EndTransaction(t.Context(), kgo.TryAbort))
	target.await("CompleteAbort", "txn describe left-open -o json")
	target.equals(source, false, "orders")
}
