package coord_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
)

func TestInputsWaitForTheLoad(t *testing.T) {
	r := newRig(t, func(o *coord.Options[cmd, string]) { o.WaitForLoad = true })
	r.log(0).Auto(true)
	r.open = kerr.CoordinatorLoadInProgress

	late := r.do("set", "a", "late")
	r.want(r.do("end", "7", "yes"), loadInProgress) // a marker never waits
	r.clock.Advance(time.Second)
	r.want(late, "waiting")
	r.clock.Advance(time.Second)
	r.want(late, loadInProgress)

	deposed := r.do("set", "a", "deposed")
	r.rt.Unload(0, errSomebodyElse)
	r.want(deposed, notCoordinator)

	r.do("set", "a", "1")
	get := r.do("get", "a")
	r.open = nil
	r.clock.Advance(10 * time.Millisecond)
	r.want(get, "1")
}
