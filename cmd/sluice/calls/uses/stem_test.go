package uses

import (
	"testing"

	"github.com/sluicelog/sluice/controller/acl"
)

func TestStem(t *testing.T) {
	const uuid, stable = "6f1c2a9e-0b7d-4c55-9a10-3e8f5d2b7c41", "(stable)"
	for resource, want := range map[acl.Resource]string{
		acl.Group("probe-" + uuid + "-1"):   "probe-",
		acl.Group(uuid):                     "",
		acl.Group("a.0123456789abcdef"):     "a.",
		acl.Group("job_1800000000"):         "job_",
		acl.Group("console-consumer-7"):     "console-consumer-",
		acl.Group("billing-2"):              stable,
		acl.Group("app12345"):               stable,
		acl.Group("a-" + uuid[:35]):         stable,
		acl.Group("-"):                      stable,
		acl.Topic("orders-" + uuid):         stable,
		acl.TransactionalID("checkout"):     stable,
		acl.TransactionalID("tx-2"):         "tx-",
		acl.TransactionalID("tx2"):          "tx",
		acl.TransactionalID("app2-0_1"):     "app2-",
		acl.TransactionalID("sink-1-3"):     "sink-",
		acl.TransactionalID("sink-1-54321"): "sink-",
		acl.TransactionalID("v-2-sink-0"):   "v-2-sink-",
		acl.TransactionalID("a-" + uuid):    "a-",
	} {
		got, generated := Stem(resource)
		if !generated {
			got = stable
		}
		if got != want {
			t.Errorf("the stem of %s is %q, want %q", resource, got, want)
		}
	}
}
