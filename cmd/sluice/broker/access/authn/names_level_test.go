package authn

import (
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
)

func TestEditableNamesWorkUntilTheUpgradeIsFinalized(t *testing.T) {
	if listener := (oauthVerifier{image: meta.Empty}); !listener.trustsName() {
		t.Error("a listener rejects the name at level 1")
	}
	if console := (oauthVerifier{}); console.trustsName() {
		t.Error("the console trusts the name")
	}
}
