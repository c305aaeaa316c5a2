package records

import (
	"context"
	"errors"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// Find looks records up by key, header or position. If onPage is set, it receives each page as it arrives. The methods
// Skipped and Undecided of the result report whether it is complete.
func Find(ctx context.Context, c *service.Client, q ask.Query, onPage func(*ask.Answer) error) (*ask.Answer, error) {
	found, err := ask.Collect(q, func(yield func(*ask.Answer, error) bool) {
		for page, err := range ask.New(c.Client).Pages(ctx, q) {
			if err == nil && onPage != nil {
				err = onPage(page)
			}
			if !yield(page, err) {
				return
			}
		}
	})
	fault, ok := errors.AsType[*kafkaproto.Fault](err)
	if !ok {
		return found, err
	}
	if service.KindOf(err) == service.NotFound && q.Topic != "" && strings.HasSuffix(fault.Text, "does not exist") {
		return found, c.MissingTopic(ctx, q.Topic)
	}
	return found, service.Codef(service.KindOf(err), fault.Kafka, "%s", fault.Text)
}
