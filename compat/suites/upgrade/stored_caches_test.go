package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// firstWithCaches is n of the first release 0.n that writes sealed.summaries and scrub-checkpoint. Its cache of headers
// begins at 128 MiB of records, which is too much for an archive.
const firstWithCaches = 7

// catalogedRecords seals more than the four segments from which a log gets a catalog.
const catalogedRecords = 6

// produceCataloged writes records that fill a segment each.
func (d *deployment) produceCataloged(from, to int) {
	cl := d.Connect(kgo.DefaultProduceTopic("cataloged"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for n := from; n < to; n++ {
		d.Must(cl.ProduceSync(d.T.Context(), kgo.KeyStringRecord(fmt.Sprint(n), padding)).FirstErr())
	}
}

func (d *deployment) wantCataloged(end int) {
	var want []string
	for n := range end {
		want = append(want, fmt.Sprint(n, "=", n))
	}
	d.prints(`consume cataloged -e -f %o=%k\n`, strings.Join(want, " "))
}

func writeCataloged(d *deployment) {
	d.Must(d.createTopic("cataloged", 1))
	d.produceCataloged(0, catalogedRecords)

	for _, b := range d.Brokers {
		for _, name := range []string{"cataloged-0/sealed.summaries", "scrub-checkpoint"} {
			d.Eventually(func() error {
				_, err := os.Stat(filepath.Join(b.DataDir(), name))
				return err
			})
		}
	}
}

func checkCataloged(d *deployment) { d.wantCataloged(catalogedRecords) }

func resumeCataloged(d *deployment) {
	d.produceCataloged(catalogedRecords, catalogedRecords+2)
	d.wantCataloged(catalogedRecords + 2)
}
