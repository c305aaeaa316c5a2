package twophase

import (
	"fmt"
	"strconv"
	"strings"
)

// Token names a transaction: it is the producer id and epoch that the transaction was written with.
// It is unique only within one cluster and transactional id; see Client.ClusterID.
type Token struct {
	ProducerID int64
	Epoch      int16
}

// String is the token as KIP-939 writes it, such as "1000:3".
func (t Token) String() string { return fmt.Sprintf("%d:%d", t.ProducerID, t.Epoch) }

// ParseToken reads what String gives.
func ParseToken(s string) (Token, error) {
	id, epoch, _ := strings.Cut(s, ":")
	n, err := strconv.ParseInt(id, 10, 64)
	e, err2 := strconv.ParseInt(epoch, 10, 16)
	if err != nil || err2 != nil || n < 0 || e < 0 {
		return Token{}, fmt.Errorf("%q is not a token: expected a producer id and an epoch, such as 1000:3", s)
	}
	return Token{n, int16(e)}, nil
}

// MarshalText implements encoding.TextMarshaler.
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Token) UnmarshalText(b []byte) (err error) {
	*t, err = ParseToken(string(b))
	return err
}
