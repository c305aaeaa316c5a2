package cli

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBenchNotesAQuotaWhileItDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w throttleWatch
		expect := func(when string, ever, noted bool) {
			if note := w.note(time.Second); w.ever() != ever || (note != "") != noted {
				t.Errorf("%s: ever is %v, and the note is %q", when, w.ever(), note)
			}
		}
		expect("at the start", false, false)

		w.OnBrokerThrottle(kgo.BrokerMetadata{NodeID: 1}, 3*time.Second, true)
		w.OnBrokerThrottle(kgo.BrokerMetadata{NodeID: 2}, time.Millisecond, true)
		time.Sleep(3 * time.Second)
		expect("at the end of the longer delay", true, true)

		time.Sleep(time.Second)
		expect("a period later", true, false)
	})
}
