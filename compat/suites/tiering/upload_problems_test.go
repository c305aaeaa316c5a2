package tiering

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestHealthNamesStoppedUploads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1)
		r.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		r.Produce("orders", 0, 10)
		r.awaitUploadedTo("orders", 10)
		r.Stop()
		rewind := r.BackUp(r.Path(1))
		r.Start()
		r.Produce("orders", 10, 20)
		r.awaitUploadedTo("orders", 20)
		r.Stop()
		rewind()
		r.Start()
		r.Sluice("remote claim --yes --force")

		cleared := r.Problem("remote_stopped")
		r.Expect(1, "(?s)stopped uploads .*: orders/0.*remote.log.delete.on.disable=true", "cluster health")
		r.Sluice("config set topic orders remote.storage.enable=false remote.log.delete.on.disable=true --yes")
		cleared()
		r.Holds("orders", 0, 10)
	})
}
