package upgrade

import (
	"os"
	"path/filepath"
	"strings"
)

// firstWithAddresses is n of the first release 0.n that keeps its peers' addresses in a file.
const firstWithAddresses = 12

// wantAddresses waits until each broker's file has the address of each other broker.
func wantAddresses(d *deployment) {
	for _, b := range d.Brokers {
		d.Poll("the file of addresses", func() bool {
			content, _ := os.ReadFile(filepath.Join(b.DataDir(), "addresses.json")) // It appears after the registration.
			return strings.Count(string(content), peerPort) >= len(d.Brokers)
		})
	}
}

// checkAddresses reads the log, because a broker that cannot read the file only warns and writes it again.
func checkAddresses(d *deployment) {
	for _, b := range d.Brokers {
		if strings.Contains(b.Output(), "addresses.json") {
			d.T.Fatalf("a broker has logged a problem with its file of addresses:\n%s", b.Output())
		}
	}
}
