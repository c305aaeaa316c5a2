package calls

// Self is the tag of DescribeCluster in which the responding node describes itself, on any type of endpoint. The response
// then lists no brokers. Like /readyz, it needs no ACL.
const Self Tag[Empty, SelfReport] = 0x5399

// SelfReport describes a node and the connection on which it was asked.
type SelfReport struct {
	Node int32 `json:"node"`
	// Advertised is the node's address for the clients of this listener. It is empty on a controller's listener.
	Advertised string `json:"advertised,omitempty"`
	// Client is the address from which the connection arrived. After a proxy, it differs from the client's own.
	Client string `json:"client"`
	// Unready names the checks of /readyz that fail.
	Unready []string `json:"unready,omitempty"`
}
