package node

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/objectstore"
	"github.com/sluicelog/sluice/log/bucket"
)

// objectStore is the store of sluice.remote.url. Its zero value is none.
type objectStore struct {
	store     bucket.Store
	closeIdle func()
}

// openBucket sends no request, so that the broker starts while the store is down. The ownership's first reading
// reports a wrong setting.
func (n *Node) openBucket() (err error) {
	n.bucket.store, n.bucket.closeIdle, err = objectstore.Open(n.o.Static, n.o.Machine.Network)
	if wrap := n.o.Machine.WrapBucket; wrap != nil && n.bucket.store != nil {
		n.bucket.store = wrap(n.config.Broker().Remote.URL, n.bucket.store)
	}
	return err
}

func (s objectStore) close() {
	if s.closeIdle != nil {
		s.closeIdle()
	}
}
