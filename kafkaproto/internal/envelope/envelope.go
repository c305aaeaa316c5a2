package envelope

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type version0 struct{}

func (version0) MaxVersion() int16 { return 0 }
func (version0) SetVersion(int16)  {}
func (version0) GetVersion() int16 { return 0 }
func (version0) IsFlexible() bool  { return false }

// Request is embedded in a request whose response is an R.
type Request[R any] struct{ version0 }

// SetTimeout has no effect, because the timeout is fixed.
func (Request[R]) SetTimeout(int32) {}

// ResponseKind implements kmsg.Request.
func (Request[R]) ResponseKind() kmsg.Response { return any(new(R)).(kmsg.Response) }

// Response is embedded in the response to a Q.
type Response[Q any] struct{ version0 }

// RequestKind implements kmsg.Response.
func (Response[Q]) RequestKind() kmsg.Request { return any(new(Q)).(kmsg.Request) }

// Append appends the body of a message, which has no field that can fail to encode.
func Append[M any](b []byte, message *M) []byte {
	text, _ := json.Marshal(message)
	return append(b, text...)
}
