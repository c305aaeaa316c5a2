package api

import "github.com/twmb/franz-go/pkg/kmsg"

// writeTxnMarkers answers key 27, versions 0 to 2: it ends transactions on the partitions that this broker
// leads. Brokers have a way of their own for it; from a client it is how an operator ends a transaction that
// hangs (kafka-transactions abort). v2 brings the transaction version (KIP-1228). ACL: ClusterAction Cluster.
func (b *Broker) writeTxnMarkers(r *Request) {
	req := r.Body.(*kmsg.WriteTxnMarkersRequest)
	b.spawn(func() { r.Respond(b.Txns.WriteClientMarkers(req)) })
}
