package api

import (
	"maps"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
)

// fillResponse gives each list n elements, and returns all error codes.
func fillResponse(v reflect.Value, n int) (codes []reflect.Value) {
	resourceIn(v, acl.Resource{}) // It must not panic.
	for i := range v.NumField() {
		switch f, name := v.Field(i), v.Type().Field(i).Name; {
		case name == "ErrorCode" || name == "AcknowledgeErrorCode":
			codes = append(codes, f)
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct && f.Type() != reflect.TypeFor[[]kmsg.MetadataResponseTopicPartition]():
			f.Set(reflect.MakeSlice(f.Type(), n, n))
			for j := range n {
				codes = append(codes, fillResponse(f.Index(j), n)...)
			}
		}
	}
	return codes
}

// TestErrorFieldsOfEveryResponse sets each error code in turn.
func TestErrorFieldsOfEveryResponse(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		r := &Request{Key: key, Body: kmsg.RequestForKey(key)}
		if r.Body == nil {
			continue
		}
		r.resource()
		resp := r.Body.ResponseKind()
		v := reflect.ValueOf(resp)
		failed := func() bool { return errorFieldsOf(0, resp).failed(v.UnsafePointer(), 1) } // All types share one entry of the cache.
		if failed() {
			t.Errorf("%T: an error in an empty response", resp)
		}
		codes := fillResponse(v.Elem(), 3)
		if failed() {
			t.Errorf("%T: an error in a successful response", resp)
		}
		if n := testing.AllocsPerRun(10, func() { r.noteRejection(resp) }); n > 0 {
			t.Errorf("%T: %v allocations without an error", resp, n)
		}
		for i, code := range codes {
			if code.SetInt(1); !failed() {
				t.Errorf("%T: error code %d is missed", resp, i)
			}
			code.SetInt(0)
		}
	}
}

func TestFailedAutoCreationKeepsOtherRejections(t *testing.T) {
	r := newRig(t, rigOptions{config: map[string]string{"auto.create.topics.enable": "true"}})
	r.create("old.one", 1)
	req := metadataOf("old_one", "") // The controller rejects the first name, and never sees the second.
	req.AllowAutoTopicCreation = true
	r.dial().metadata(9, req)
	got := make(map[string]int64)
	for _, d := range r.broker.decisions.Visible(7, func(acl.Resource) bool { return true }) {
		got[d.Resource] += d.Count
	}
	if want := map[string]int64{acl.Topic("old_one").String(): 1, acl.Topic("").String(): 1}; !maps.Equal(got, want) {
		t.Errorf("decisions %v, want %v", got, want)
	}
}

// BenchmarkSuccessfulResponse compares the search for errors with the encoding. Each list has 4 elements.
func BenchmarkSuccessfulResponse(b *testing.B) {
	for _, key := range []kmsg.Key{
		kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.Metadata, kmsg.ListOffsets,
		kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.AddPartitionsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
	} {
		r, resp := &Request{Key: int16(key)}, key.Response()
		resp.SetVersion(resp.MaxVersion())
		fillResponse(reflect.ValueOf(resp).Elem(), 4)
		b.Run(key.Name()+"/search", func(b *testing.B) {
			for b.Loop() {
				r.noteRejection(resp)
			}
		})
		b.Run(key.Name()+"/encode", func(b *testing.B) {
			for buf := []byte(nil); b.Loop(); {
				buf = resp.AppendTo(buf[:0])
			}
		})
	}
}
