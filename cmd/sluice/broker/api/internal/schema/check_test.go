package schema_test

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/schema"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// fill gives every array, string and byte field in v a random value that is not null.
func fill(v reflect.Value, rng *rand.Rand) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), rng)
	case reflect.String:
		v.SetString(strings.Repeat("x", rng.IntN(140)))
	case reflect.Slice:
		n := rng.IntN(3)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			if element, ok := v.Index(i).Addr().Interface().(interface{ Default() }); ok {
				element.Default()
			}
			fill(v.Index(i), rng)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i), rng)
			}
		}
	}
}

// samples returns a random request for each supported version of each Kafka API.
func samples(seed uint64) []kmsg.Request {
	rng := rand.New(rand.NewPCG(seed, 0))
	twoPhase := phases.NewInitProducerIDRequest()
	twoPhase.SetVersion(phases.InitVersion)
	all := []kmsg.Request{twoPhase}
	for _, row := range api.Supported {
		for version := row.Min; version <= row.Max; version++ {
			if req := kmsg.RequestForKey(row.Key); req != nil {
				fill(reflect.ValueOf(req).Elem(), rng)
				req.SetVersion(version)
				all = append(all, req)
			}
		}
	}
	return all
}

// A layout agrees with kmsg if it accepts an encoded request and needs its last byte.
func TestLayoutsAgreeWithKmsg(t *testing.T) {
	for seed := range uint64(30) {
		for _, req := range samples(seed) {
			key, version, body := req.Key(), req.GetVersion(), req.AppendTo(nil)
			if _, err := schema.Check(key, version, body); err != nil {
				t.Fatalf("seed %d: %s v%d: %v", seed, kmsg.NameForKey(key), version, err)
			}
			if len(body) == 0 {
				continue
			}
			if _, err := schema.Check(key, version, body[:len(body)-1]); err == nil {
				t.Fatalf("seed %d: %s v%d is accepted without its last byte", seed, kmsg.NameForKey(key), version)
			}
		}
	}
}

// longID encodes a transactional id that kmsg rejects, in place of the null at the start of a flexible request.
type longID struct {
	*kmsg.InitProducerIDRequest
	id string
}

func (r longID) AppendTo(dst []byte) []byte {
	return append(kbin.AppendCompactBytes(dst, []byte(r.id)), r.InitProducerIDRequest.AppendTo(nil)[1:]...)
}

func TestLimits(t *testing.T) {
	keys := func(n int) kmsg.Request {
		return &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, n)}
	}
	id := func(n int) kmsg.Request {
		return longID{&kmsg.InitProducerIDRequest{Version: 2}, strings.Repeat("x", n)}
	}
	nestedTags := func(n uint32) kmsg.Request {
		req := &kmsg.FetchRequest{Version: 12}
		for tag := range n {
			req.ReplicaState.UnknownTags.Set(tag, nil)
		}
		return req
	}
	for want, c := range map[string]struct{ at, over kmsg.Request }{
		"CoordinatorKeys: array of 1000001 elements exceeds the limit of 1000000": {keys(1_000_000), keys(1_000_001)},
		"TransactionalId: string of 32768 bytes exceeds the limit of 32767":       {id(32_767), id(32_768)},
		"ReplicaState: 10001 tagged fields exceed the limit of 10000":             {nestedTags(10_000), nestedTags(10_001)},
	} {
		if _, err := schema.Check(c.at.Key(), c.at.GetVersion(), c.at.AppendTo(nil)); err != nil {
			t.Errorf("request at the limit: %v", err)
		}
		if _, err := schema.Check(c.over.Key(), c.over.GetVersion(), c.over.AppendTo(nil)); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestNullArrays(t *testing.T) {
	for _, c := range []struct {
		key     kmsg.Key
		version int16
		body    string
		allowed bool
	}{
		{kmsg.Metadata, 0, "\xff\xff\xff\xff", false},
		{kmsg.Metadata, 1, "\xff\xff\xff\xff", true},
		{kmsg.DeleteGroups, 0, "\xff\xff\xff\xfe", false},
		{kmsg.DeleteGroups, 2, "\x00\x00", false},
		{kmsg.DescribeLogDirs, 2, "\x00\x00", true},
	} {
		if _, err := schema.Check(int16(c.key), c.version, []byte(c.body)); (err == nil) != c.allowed {
			t.Errorf("%s v%d: error %v, want allowed = %v", c.key.Name(), c.version, err, c.allowed)
		}
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	for _, req := range samples(1) {
		body := req.AppendTo(nil)
		if n := testing.AllocsPerRun(10, func() { schema.Check(req.Key(), req.GetVersion(), body) }); n != 0 {
			t.Errorf("%s v%d: %v allocations", kmsg.NameForKey(req.Key()), req.GetVersion(), n)
		}
	}
}

// heapBytes is the size of the arrays and strings in a decoded request. Byte fields alias the frame.
func heapBytes(v reflect.Value) (n int64) {
	switch v.Kind() {
	case reflect.Pointer:
		n = heapBytes(v.Elem())
	case reflect.String:
		n = int64(v.Len())
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			n += int64(v.Type().Elem().Size()) + heapBytes(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += heapBytes(v.Field(i))
		}
	}
	return n
}

// FuzzCheck requires that kmsg decodes every accepted request within the estimate.
func FuzzCheck(f *testing.F) {
	for _, req := range samples(2) {
		f.Add(req.Key(), req.GetVersion(), req.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		memory, err := schema.Check(key, version, body)
		req := kmsg.RequestForKey(key)
		if err != nil || req == nil || version > req.MaxVersion() {
			return
		}
		req.SetVersion(version)
		if req.ReadFrom(body) != nil {
			return
		}
		if size := heapBytes(reflect.ValueOf(req)); size > memory.Cost {
			t.Fatalf("%s v%d decodes to %d bytes; the estimate is %d", kmsg.NameForKey(key), version, size, memory.Cost)
		}
	})
}
