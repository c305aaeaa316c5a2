//go:build synctests

package mirror

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A broker that is cut off still describes the settings that the user has replaced.
func TestOutdatedSourceBrokerRevertsNoSetting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, standby := site.Start(t, 3), site.Start(t, 1)
		source.Sluice("topic create t -p 1 -r 3 -c retention.ms=1111111")
		outdated, others := source.Brokers[0], site.Of(t, source.Brokers[1:]...)
		standby.Sluice("mirror create m --from " + source.Servers())
		standby.Await("1111111", "config get topic t retention.ms")

		// Until the others unlist it, and whenever it serves Metadata, the mirror takes it for one of the brokers.
		defer bubble.Cut(outdated, others.Brokers...)()
		others.Await("", "topic alter t -c retention.ms=2222222 --timeout 3s")
		standby.Await("2222222", "config get topic t retention.ms")
		for range 60 {
			time.Sleep(time.Second)
			standby.Expect(0, "2222222", "config get topic t retention.ms")
		}
		site.Of(t, outdated).Await("1111111", "config get topic t retention.ms")
	})
}
