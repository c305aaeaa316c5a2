package kerberos

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/crypto/etype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxKeyAttempts bounds the keys that are tried on one message.
const maxKeyAttempts = 8

// keyTypes has the common encryption types. Those with a size are supported.
var keyTypes = map[int32]struct {
	name string
	size int
}{
	1: {name: "des-cbc-crc"}, 3: {name: "des-cbc-md5"}, 16: {name: "des3-cbc-sha1"}, 23: {name: "rc4-hmac"},
	17: {name: "aes128-cts-hmac-sha1-96", size: 16}, 18: {name: "aes256-cts-hmac-sha1-96", size: 32},
	19: {name: "aes128-cts-hmac-sha256-128", size: 16}, 20: {name: "aes256-cts-hmac-sha384-192", size: 32},
	25: {name: "camellia128-cts-cmac"}, 26: {name: "camellia256-cts-cmac"},
}

// preferredTypes are the supported types in the order in which a client asks for them.
var preferredTypes = []int32{18, 17, 20, 19}

func checkType(id int32) error {
	if keyTypes[id].size == 0 {
		return fmt.Errorf("the encryption type %s is not supported: use AES", cmp.Or(keyTypes[id].name, strconv.Itoa(int(id))))
	}
	return nil
}

// key is an AES key of the right length.
type key struct {
	types.EncryptionKey
	cipher  etype.EType
	version uint32 // in a keytab
}

func newKey(raw types.EncryptionKey) (key, error) {
	if err := checkType(raw.KeyType); err != nil {
		return key{}, err
	}

	cipher, err := crypto.GetEtype(raw.KeyType)
	if err != nil || len(raw.KeyValue) != keyTypes[raw.KeyType].size {
		return key{}, errMalformed
	}
	return key{EncryptionKey: raw, cipher: cipher}, nil
}

func (k key) encrypt(plain []byte, usage uint32) types.EncryptedData {
	_, sealed, err := k.cipher.EncryptMessage(k.KeyValue, plain, usage)
	if err != nil {
		panic("kerberos: a checked key cannot encrypt")
	}
	return types.EncryptedData{EType: k.KeyType, Cipher: sealed}
}

// decrypt also verifies the integrity of a message.
func (k key) decrypt(sealed []byte, usage uint32) (plain []byte, ok bool) {
	if len(sealed) <= k.cipher.GetConfounderByteSize()+k.cipher.GetHMACBitLength()/8 { // The library would panic.
		return nil, false
	}

	plain, err := k.cipher.DecryptMessage(k.KeyValue, sealed, usage)
	return plain, err == nil
}

func (k key) sign(data []byte, usage uint32) []byte {
	sum, err := k.cipher.GetChecksumHash(k.KeyValue, data, usage)
	if err != nil {
		panic("kerberos: a checked key cannot sign")
	}
	return sum
}

// decryptWithAny tries the keys of the message's version and then the others, because a keytab's versions can be wrong.
func decryptWithAny(keys []key, message types.EncryptedData, usage uint32) (plain []byte, used key, ok bool) {
	var named, others []key
	for _, k := range keys {
		switch {
		case k.KeyType != message.EType:
		case k.version == uint32(message.KVNO):
			named = append(named, k)
		default:
			others = append(others, k)
		}
	}

	candidates := append(named, others...)
	for _, k := range candidates[:min(len(candidates), maxKeyAttempts)] {
		if plain, ok := k.decrypt(message.Cipher, usage); ok {
			return plain, k, true
		}
	}
	return nil, key{}, false
}
