package combination

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/internal/overload"
)

// bulkLoad offers more than the windows of admission hold, so that the other writers take turns with it.
func (w *world) bulkLoad() {
	w.do(fmt.Sprintf("topic create bulk -p 1 -r %d", min(3, len(w.Brokers))))
	load := overload.Load{Clients: 6, Acks: -1, BatchBytes: 900_000, RecordBytes: 100_000, Bytes: 12_000_000}
	w.Must(load.Run(w.T.Context(), w.Seeds(), "bulk", w.ClientOpts...))

	stored, err := overload.Stored(w.T.Context(), kadm.NewClient(w.Connect()), "bulk")
	if err != nil || stored != load.Records() {
		w.T.Errorf("%d of the bulk load's %d records are stored (error %v)", stored, load.Records(), err)
	}
	w.deleteTopic("bulk")
}
