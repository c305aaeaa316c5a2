package referral

import "time"

const (
	// leastStay is how long an isolated broker responds on a new connection in any case. It bounds the rate at which the
	// clients of a real survivor reconnect. Requests arrive no faster from afar, so it need not follow the distance.
	leastStay = time.Second
	// uncertainResponses is the number of responses after which a client is taken to ask no other broker.
	uncertainResponses = 5
	// insistWithin separates a client that waits for a leader from one that monitors the cluster. It follows the clients'
	// backoff, and not the distance.
	insistWithin = 3 * time.Second
)

// Connection counts the uncertain responses on one connection.
type Connection struct {
	OpenedIsolated bool // The client connected although the broker was isolated, so it may know no other.

	responses int
	firstAt   time.Duration
	lastAt    time.Duration
}

// Dismiss counts a request whose response would be uncertain, and reports whether to close the connection instead. Every
// client then keeps what it knows, and chooses a broker again.
func (c *Connection) Dismiss(client Client, now time.Duration) bool {
	allowed := uncertainResponses
	if client.Is(NeedsGuess) {
		allowed = 1
	}

	if c.responses == 0 {
		c.firstAt = now
	}
	c.responses++
	return !c.OpenedIsolated || (c.responses > allowed && now-c.firstAt >= leastStay)
}

// insists counts an uncertain response on a connection that stays open, and reports whether the client has now asked often
// enough in a row to get a guess. The count then begins again.
func (c *Connection) insists(now time.Duration) bool {
	if c.responses == 0 || now-c.lastAt > insistWithin {
		c.responses = 0
		c.firstAt = now
	}
	c.responses++
	c.lastAt = now

	if c.responses <= uncertainResponses || now-c.firstAt < leastStay {
		return false
	}
	c.responses = 0
	return true
}
