package assembly

import (
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/throttle"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

func (b *Broker) newQuotaMeter() *throttle.Meter {
	number := b.o.Config.Layers().BrokerNumber
	windows := func(count, seconds string) throttle.Windows {
		return throttle.Windows{Count: number(count), Size: units.Duration(number(seconds), time.Second)}
	}
	return throttle.New(throttle.Options{
		Clock: b.o.Clock, Rules: func() quota.Store { return b.Controller.Image() },
		Windows:         windows("quota.window.num", "quota.window.size.seconds"),
		MutationWindows: windows("controller.quota.window.num", "controller.quota.window.size.seconds"),
	})
}
