package cli

import "testing"

func TestShareConsumerDoesNotWaitForKeptFailures(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create orders -p 1 -c retention.policy=acked -c retention.acked.groups=workers")...)
		f.ok("bad\ngood\n", words("produce orders")...)
		f.ok("", words("consume orders --share -g workers -n 1 --ack reject")...)
		if r := f.run("", words("consume orders --share -g workers -e")...); r.code != exitFailed || r.out != "good\n" {
			t.Errorf("with a kept failure: %+v", r)
		}

		f.ok("", words("config set group workers errors.deadletterqueue.copy.record.enable=False --yes")...)
		f.ok("", words("consume orders --share -g workers -e")...)
	})
}
