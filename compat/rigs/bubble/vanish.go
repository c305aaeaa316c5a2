//go:build synctests

package bubble

import "github.com/sluicelog/sluice/compat/rigs/cluster"

// Vanish permanently drops all packets between a broker and the clients, and every other broker that has started.
func Vanish(b *cluster.Broker) {
	others := []string{clients}
	current.mu.Lock()
	for dir := range current.machines {
		if dir != b.DataDir() {
			others = append(others, dir)
		}
	}
	current.mu.Unlock()

	for _, other := range others {
		current.net.SetCut(b.DataDir(), other, true)
		current.net.SetCut(other, b.DataDir(), true)
	}
}
