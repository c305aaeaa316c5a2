package delegate

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// level5Request is the frozen format of Method.
const level5Request = "\x0bUser:alice" + "\x05\xc0\x00\x02\x07" + "\x00\x00\x00\x00\x00\x00\x03\xe8" + "\x03\x08abc"

const level7Request = "\x01\x0a" + `["a","b"]` + level5Request

func TestRequestFormat(t *testing.T) {
	want := Caller{Principal: acl.NewPrincipal("User:alice"), Addr: netip.MustParseAddr("192.0.2.7"), Expires: time.UnixMilli(1000)}
	if got := encodeRequest(want, []byte("abc")); string(got) != level5Request {
		t.Errorf("encoded %q", got)
	}
	if got, request, err := decodeRequest([]byte(level5Request)); got != want || string(request) != "abc" || err != nil {
		t.Errorf("decoded %v, %q, %v", got, request, err)
	}
	for n := range len(level5Request) {
		if _, _, err := decodeRequest([]byte(level5Request[:n])); err == nil {
			t.Errorf("accepted the first %d bytes", n)
		}
	}
	if level, declared := feature.OfMethod(Method); level != feature.Level5 || !declared {
		t.Errorf("the method has level %d, declared %t", level, declared)
	}
}

func TestRequestWithGroups(t *testing.T) {
	groups, err := acl.NewGroups("b", "a")
	want := Caller{Principal: acl.NewPrincipal("User:alice").WithGroups(groups), Addr: netip.MustParseAddr("192.0.2.7"), Expires: time.UnixMilli(1000)}
	if got := encodeRequest(want, []byte("abc")); string(got) != level7Request || err != nil {
		t.Errorf("encoded %q, %v", got, err)
	}
	if got, _, err := decodeRequest([]byte(level7Request)); got != want || err != nil {
		t.Errorf("decoded %v, %v", got, err)
	}
}

func FuzzDecodeRequest(f *testing.F) {
	f.Add([]byte(level7Request))
	f.Add([]byte(level5Request))
	f.Fuzz(func(t *testing.T, body []byte) {
		caller, request, err := decodeRequest(body)
		if err != nil {
			return
		}
		again, same, err := decodeRequest(encodeRequest(caller, request))
		if err != nil || again.Principal != caller.Principal || again.Addr != caller.Addr || !bytes.Equal(same, request) {
			t.Fatalf("%v became %v, %v", caller, again, err)
		}
	})
}
