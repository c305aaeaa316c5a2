package upgrade

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// firstWithProtection is n of the first release 0.n that has protected topics.
const firstWithProtection = 10

func writeProtected(d *deployment) {
	d.Must(d.createTopic("protected", 1, "sluice.deletion.protection=true"))
	d.Produce("protected", 0, 10)
}

func checkProtected(d *deployment) {
	d.Expect(0, ` true +topic`, "config get topic protected sluice.deletion.protection")

	deleted, err := d.admin().DeleteTopic(d.T.Context(), "protected")
	if !errors.Is(err, kerr.PolicyViolation) {
		d.T.Fatalf("deletion of a protected topic: got %+v and %v, want %v", deleted, err, kerr.PolicyViolation)
	}
	d.Holds("protected", 0, 10)
}

func resumeProtected(d *deployment) {
	d.Produce("protected", 10, 20)
	d.Holds("protected", 0, 20)

	d.Sluice("topic alter protected -c sluice.deletion.protection=false")
	_, err := d.admin().DeleteTopic(d.T.Context(), "protected")
	d.Must(err)
}
