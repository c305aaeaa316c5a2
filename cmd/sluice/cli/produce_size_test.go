package cli

import (
	"strings"
	"testing"
)

func TestProduceNamesTheExceededLimit(t *testing.T) {
	f := start(t)
	f.ok("", "topic", "create", "small", "-c", "max.message.bytes=1000")
	large := strings.Repeat("x", 2000) + "\n"
	f.expectExit(exitFailed, "a batch is too large for the topic's max.message.bytes", "1\n"+large, "produce small")
	f.expectExit(exitFailed, "a record of 2.0 kB is too large", large, "produce small --max-message-bytes 1500")
}
