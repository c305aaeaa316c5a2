package bubble

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/log/remotetest"
)

const sharedBucketURL = "s3://bubble"

// sharedBucket is set by NewBucket. A bubble has a process of its own.
var sharedBucket atomic.Pointer[remotetest.Bucket]

// NewBucket returns a store in memory whose requests can be delayed, failed and corrupted, and the settings that attach
// brokers to it. It needs the build tag synctests, and replaces the result of an earlier call.
func NewBucket() (*remotetest.Bucket, []string) {
	b := new(remotetest.Bucket)
	sharedBucket.Store(b)
	return b, []string{
		"sluice.remote.url=" + sharedBucketURL, "sluice.remote.access.key.id=unused", "sluice.remote.secret.access.key=unused",
	}
}
