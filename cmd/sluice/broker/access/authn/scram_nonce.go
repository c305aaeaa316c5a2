package authn

import (
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
)

// scramOpening is the first message of each side.
type scramOpening struct {
	clientNonce, fullNonce string
	transcript             string // the start of RFC 5802's AuthMessage
}

// newScramOpening takes messages that the library has accepted.
func newScramOpening(clientFirst, serverFirst string) *scramOpening {
	bare := strings.Split(clientFirst, ",")[2:]
	fullNonce, _, _ := strings.Cut(serverFirst, ",")
	return &scramOpening{
		clientNonce: strings.TrimPrefix(bare[1], "r="),
		fullNonce:   strings.TrimPrefix(fullNonce, "r="),
		transcript:  strings.Join(bare, ",") + "," + serverFirst + ",",
	}
}

// converse passes a message to the library.
//
// In its final message, librdkafka before 2.6.1 repeats its own nonce before the full one, which the library rejects.
// That message is translated. A proof is the client's key XOR a signature of the transcript, so exchanging the signatures
// gives a proof that is valid for the corrected message exactly if the original is valid for what the client sent.
func (x *scramExchange) converse(message string) (string, error) {
	if x.opening == nil {
		challenge, err := x.conversation.Step(message)
		if err == nil {
			x.opening = newScramOpening(message, challenge)
		}
		return challenge, err
	}

	o := x.opening
	hash := scramkey.Variants[x.mechanism].Hash
	sent, encoded, _ := strings.Cut(message, ",p=")
	binding, nonce, _ := strings.Cut(sent, ",r=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if nonce != o.clientNonce+o.fullNonce || err != nil || len(proof) != hash().Size() {
		return x.conversation.Step(message)
	}

	corrected := binding + ",r=" + o.fullNonce
	subtle.XORBytes(proof, proof, sign(hash, x.storedKey, o.transcript+sent))
	subtle.XORBytes(proof, proof, sign(hash, x.storedKey, o.transcript+corrected))
	if reason, err := x.conversation.Step(corrected + ",p=" + base64.StdEncoding.EncodeToString(proof)); err != nil {
		return reason, err
	}
	return "v=" + base64.StdEncoding.EncodeToString(sign(hash, x.serverKey, o.transcript+sent)), nil
}
