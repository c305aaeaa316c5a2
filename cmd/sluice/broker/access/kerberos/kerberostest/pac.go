package kerberostest

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/adtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/test/testdata"
	"github.com/jcmturner/gokrb5/v8/types"
)

// recordedAccount is the account in the logon information that the library has recorded from Active Directory.
const recordedAccount = "testuser1"

func utf16(ascii string) (wide []byte) {
	for _, c := range []byte(ascii) {
		wide = append(wide, c, 0)
	}
	return wide
}

func littleEndian[T uint16 | uint32](values ...T) []byte {
	return must(binary.Append(nil, binary.LittleEndian, values))
}

// PAC returns a PAC as a read-only domain controller signs it. The account's name must have nine ASCII characters. If it is
// empty, the PAC has no logon information. Without a login name, one is constructed and marked as such.
func PAC(account, loginName string, signer types.EncryptionKey) []byte {
	const (
		buffers     = 4
		headerBytes = 8 + 16*buffers
		clientInfo  = 10
	)
	cipher := must(crypto.GetEtype(signer.KeyType))
	signatureBytes := cipher.GetHMACBitLength() / 8
	unsigned := slices.Concat(littleEndian(uint32(cipher.GetHashID())), make([]byte, signatureBytes+2))
	logon := bytes.ReplaceAll(must(hex.DecodeString(testdata.MarshaledPAC_Kerb_Validation_Info)), utf16(recordedAccount), utf16(account))

	var flags uint16
	if loginName == "" {
		loginName = account + "@a.test"
		flags = 1
	}
	names := slices.Concat(littleEndian(uint16(2*len(loginName)), 12, 0, 12, flags, 0), utf16(loginName))

	kinds := [buffers]uint32{6, 7, 12, 1}
	if account == "" {
		kinds[3] = clientInfo
	}
	header := littleEndian[uint32](buffers, 0)
	var body []byte
	for i, content := range [buffers][]byte{unsigned, unsigned, names, logon} {
		header = append(header, littleEndian(kinds[i], uint32(len(content)), uint32(headerBytes+len(body)), 0)...)
		body = slices.Concat(body, content, make([]byte, -len(content)&7))
	}

	data := append(header, body...)
	signature := must(cipher.GetChecksumHash(signer.KeyValue, data, keyusage.KERB_NON_KERB_CKSUM_SALT))
	copy(data[headerBytes+4:], append(signature, 1, 2)) // The controller's id follows.
	return data
}

// AddPAC appends a PAC to the ticket's authorization data.
func (a *Attempt) AddPAC(pac []byte) {
	container := must(asn1.Marshal(types.AuthorizationData{{ADType: adtype.ADWin2KPAC, ADData: pac}}))
	a.Ticket.AuthorizationData = append(a.Ticket.AuthorizationData, types.AuthorizationDataEntry{ADType: adtype.ADIfRelevant, ADData: container})
}
