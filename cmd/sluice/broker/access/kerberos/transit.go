package kerberos

import (
	"fmt"
	"slices"
	"strings"
)

// compressedPath is the only encoding of transited realms (RFC 4120, section 3.3.3.2).
const compressedPath = 1

// checkPath verifies the realms between the client's and the service's, unless the KDC has. Active Directory never does.
// A realm may be on the path if it is a parent of either end, or if [capaths] lists it.
func (a *Acceptor) checkPath(t ticketBody) error {
	if len(t.Transited.Realms) == 0 || t.Flags.At(flagTransitChecked) == 1 {
		return nil
	}
	if t.Transited.Type != compressedPath {
		return errMalformed
	}

	listed := a.paths[pathOf(t.Realm, a.service.Realm)]
	previous := ""
	for realm := range strings.SplitSeq(string(t.Transited.Realms), ",") {
		if strings.HasSuffix(realm, ".") {
			realm += previous
		}
		previous = realm

		permitted := isWithin(t.Realm, realm) || isWithin(a.service.Realm, realm) || slices.Contains(listed, realm)
		if !permitted {
			return fmt.Errorf("the ticket has passed through the realm %.100q, which the KDC has not checked: "+
				"add it to [capaths] in the broker's krb5.conf", realm)
		}
	}
	return nil
}

// path names a client's realm and a service's.
type path struct{ client, service string }

// pathOf ignores case, because the parser of krb5.conf does not keep it.
func pathOf(client, service string) path {
	return path{client: strings.ToLower(client), service: strings.ToLower(service)}
}

func isWithin(realm, parent string) bool {
	return parent != "" && strings.HasSuffix("."+realm, "."+parent)
}
