package transit

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// deadline bounds an object's way from its closing to the last response. With closeEvery and a direct repetition, a
	// producer waits about 2 s. The call takes one round trip of it.
	deadline = 1500 * time.Millisecond
	// tagBytes is what sealing adds to a section.
	tagBytes = 16
)

// methodDeliver asks a follower to download a section and to pass it to Raft.
var methodDeliver = host.Method[reference, struct{}]{
	ID: 0x632, Request: host.Binary[reference](), Response: host.Binary[struct{}](), Timeout: deadline,
}

// reference locates a section in the folder of the calling broker, and opens it.
type reference struct {
	Run            uint64 // random for each start of the sender, so that a name is never reused
	Object         uint64
	After          uint64 // section.after
	Offset, Length int64
	Key            sectionKey
}

func objectKey(sender kafkaproto.NodeID, run, object uint64) string {
	return fmt.Sprintf("%s%d/%016x-%016x", bucket.TransitPrefix, sender, run, object)
}

// sectionKey seals one section, so its nonce can be constant.
type sectionKey [32]byte

var (
	nonce         [12]byte
	errUnreadable = errors.New("the section is corrupt, or has been replaced")
)

func (k *sectionKey) cipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// seal encrypts data from an offset on, in place if there is room for the tag.
func (k *sectionKey) seal(data []byte, from int) ([]byte, error) {
	aead, err := k.cipher()
	if err != nil {
		return nil, err
	}
	return aead.Seal(data[:from], nonce[:], data[from:], nil), nil
}

// open decrypts a section in place.
func (k *sectionKey) open(sealed []byte) ([]byte, error) {
	aead, err := k.cipher()
	if err != nil {
		return nil, err
	}

	plain, err := aead.Open(sealed[:0], nonce[:], sealed, nil)
	if err != nil {
		return nil, errUnreadable
	}
	return plain, nil
}
