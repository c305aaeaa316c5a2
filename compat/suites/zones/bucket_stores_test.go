package zones

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/remotetest/azurite"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// Google's store is reached with HMAC keys, through the protocol of S3.
func TestReplicationThroughEachStoreOnBinary(t *testing.T) {
	t.Parallel()
	s3 := seaweed.Start(t)
	for name, settings := range map[string][]string{
		"s3":     s3.Settings("one"),
		"google": append(s3.Settings(""), "sluice.remote.url=gs://"+seaweed.Bucket+"/two"),
		"azure":  azurite.Start(t).Settings("one"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			z := startZoned(t, settings...)
			z.Sluice("topic create t -p 3 -c " + throughBucket)
			const size = 16 << 10
			s := z.stream("t", size, true)
			awaitRecords := func() {
				before := z.sum(viaBucket)
				z.Poll("records through the bucket", func() bool { return z.sum(viaBucket) > before+float64(2*size*time.Second/streamEvery) })
			}

			awaitRecords()
			z.Leader("t").Kill()
			awaitRecords()
			s.verify()
		})
	}
}
