package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/adtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/pac"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The types of a PAC's buffers (MS-PAC, section 2.4).
const (
	logonBuffer           = 1
	serverSignatureBuffer = 6
	kdcSignatureBuffer    = 7
	loginNameBuffer       = 12
)

const (
	// maxBuffers bounds the table that the library allocates before it reads a PAC.
	maxBuffers = 64
	// signatureTypeBytes precede a signature.
	signatureTypeBytes = 4
	// constructedLoginName is the flag of an account that has no user principal name of its own (MS-PAC, section 2.10).
	constructedLoginName = 1
)

var errUnsignedPAC = errors.New("the ticket's PAC is not signed with the service's key")

// Account is the owner of a ticket according to its PAC. Active Directory writes the client's name into the ticket as it
// was typed, so only the PAC identifies the account.
type Account struct {
	// Names is empty if the ticket has no PAC with logon information.
	Names []Principal
	// HasLoginName is true if the directory stores a user principal name beside the account's name.
	HasLoginName bool
}

func (t ticketBody) account(service key) (Account, error) {
	var failure error
	for _, data := range t.pacs() {
		account, login, err := readPAC(data, service)
		switch {
		case err != nil: // A client can add a PAC of its own, which must not hide the KDC's.
			failure = err
		case account != "":
			return accountOf(principalOf(t.Client, t.Realm), account, login)
		}
	}
	return Account{}, failure
}

func (t ticketBody) pacs() (all [][]byte) {
	for _, outer := range t.Authorization {
		if outer.ADType != adtype.ADIfRelevant {
			continue
		}
		entries, _ := decode[types.AuthorizationData](outer.ADData, untagged) // A malformed container holds no PAC of the KDC.
		for _, entry := range entries {
			if entry.ADType == adtype.ADWin2KPAC {
				all = append(all, entry.ADData)
			}
		}
	}
	return all
}

// accountOf rejects a computer that has left the $ out of its name, because any user may be able to create the computer admin$.
func accountOf(client Principal, account, login string) (Account, error) {
	if len(client.Components) == 1 && strings.EqualFold(client.Components[0]+"$", account) {
		return Account{}, fmt.Errorf("the ticket for %.200q belongs to the account %.200q: log in with that name", client, account)
	}

	names := []Principal{{Components: []string{account}, Realm: client.Realm}}
	if other := ParsePrincipal(login, ""); strings.EqualFold(other.Realm, client.Realm) {
		names = append(names, Principal{Components: other.Components, Realm: client.Realm})
	}
	return Account{Names: names, HasLoginName: login != ""}, nil
}

// readPAC returns the account's name and its own user principal name. Both are empty for a PAC without logon information,
// such as that of an MIT KDC. It verifies the signature first, because the library allocates whatever a buffer claims.
func readPAC(data []byte, service key) (account, login string, err error) {
	defer contain(&err)

	var parsed pac.PACType
	if binary.LittleEndian.Uint32(data) > maxBuffers || parsed.Unmarshal(data) != nil {
		return "", "", errMalformed
	}
	if buffer(parsed, parsed.Data, logonBuffer) == nil {
		return "", "", nil
	}
	if !isSigned(parsed, service) {
		return "", "", errUnsignedPAC
	}

	var logon pac.KerbValidationInfo
	if logon.Unmarshal(buffer(parsed, parsed.Data, logonBuffer)) != nil {
		return "", "", errors.New("the ticket's PAC has malformed logon information")
	}
	var names pac.UPNDNSInfo
	if encoded := buffer(parsed, parsed.Data, loginNameBuffer); encoded != nil && names.Unmarshal(encoded) != nil {
		return "", "", errMalformed
	}
	if names.Flags&constructedLoginName != 0 {
		return logon.EffectiveName.Value, "", nil
	}
	return logon.EffectiveName.Value, names.UPN, nil
}

// buffer returns the part of data that holds the first buffer of a type, or nil. It panics if that is out of bounds.
func buffer(p pac.PACType, data []byte, kind uint32) []byte {
	for _, b := range p.Buffers {
		if b.ULType == kind {
			return slices.Clip(data)[b.Offset : b.Offset+uint64(b.CBBufferSize)]
		}
	}
	return nil
}

// isSigned verifies the server signature, which covers the PAC with both signatures zeroed. The library's own check
// knows no SHA-2 key, and does not zero the id of a read-only domain controller, as MIT and Heimdal do.
func isSigned(p pac.PACType, service key) bool {
	for _, kind := range []uint32{serverSignatureBuffer, kdcSignatureBuffer} {
		field := buffer(p, p.ZeroSigData, kind)
		if len(field) < signatureTypeBytes {
			return false
		}
		clear(field[signatureTypeBytes:])
	}

	field := buffer(p, p.Data, serverSignatureBuffer)
	checksum, err := crypto.GetChksumEtype(int32(binary.LittleEndian.Uint32(field)))
	if err != nil {
		return false
	}
	signature := field[signatureTypeBytes:]
	signature = signature[:min(len(signature), checksum.GetHMACBitLength()/8)]
	return checksum.VerifyChecksum(service.KeyValue, p.ZeroSigData, signature, keyusage.KERB_NON_KERB_CKSUM_SALT)
}
