package api

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// purpose says what a request is for, which decides how the errors of its response are recorded.
type purpose int8

const (
	// toRead covers the requests that describe or list. Only the errors in refusedReads are decisions.
	toRead purpose = iota
	// toTakePart covers the requests of a member or a transactional producer. Their errors belong to the group or the id.
	toTakePart
	// toChange covers the administrative changes.
	toChange
)

// refusedReads omits the errors that answer a question, such as that a group does not exist or that a feature is off.
var refusedReads = []*kerr.Error{
	kerr.InvalidRequest, kerr.InvalidTopicException, kerr.InvalidGroupID, kerr.InvalidRegularExpression, kerr.InvalidConfig,
	kerr.PolicyViolation, kerr.MismatchedEndpointType, kerr.UnsupportedEndpointType, kerr.TelemetryTooLarge,
}

// noteRejection records the errors in a response. Without an error it only reads the error codes.
func (r *Request) noteRejection(response kmsg.Response) {
	key := kmsg.Key(r.Key)
	if key == kmsg.Produce || key == kmsg.Fetch {
		return
	}
	if init, ok := response.(*phases.InitProducerIDResponse); ok {
		response = &init.Known
	}
	v := reflect.ValueOf(response)
	if v.Kind() != reflect.Pointer || !errorFieldsOf(r.Key, response).failed(v.UnsafePointer(), 1) || changeAudits[key] != nil {
		return
	}
	w := errorWalk{r: r}
	switch key {
	case kmsg.Heartbeat, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
		kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.OffsetCommit, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn,
		kmsg.TxnOffsetCommit, kmsg.EndTxn:
		w.purpose = toTakePart
	}
	w.visit(v.Elem(), errorFieldsOf(r.Key, response), r.resource(), true)
}

// rejectedEarly records an error as it arises, with its message. noteRejection then skips that resource.
func (r *Request) rejectedEarly(resource acl.Resource, err error) {
	r.recorded.CompareAndSwap(nil, new(sync.Map))
	r.recorded.Load().Store(resource, true)
	r.rejected(resource, kafkaproto.Code(err), *kafkaproto.Message(err))
}

func (r *Request) isRecorded(resource acl.Resource) (is bool) {
	if recorded := r.recorded.Load(); recorded != nil {
		_, is = recorded.Load(resource)
	}
	return is
}

// noteChange records the errors in the response to an administrative request, and the topics that it created or deleted.
func (r *Request) noteChange(response kmsg.Response) {
	w := errorWalk{r: r, purpose: toChange}
	w.visit(reflect.ValueOf(response).Elem(), errorFieldsOf(r.Key, response), r.resource(), true)
}

// errorFields locates the error codes in a struct of a response, for which kmsg has no interface.
type errorFields struct {
	response     reflect.Type // of the pointer to the outermost struct, and set only there
	index        int          // of the list that holds the struct, in its parent
	offset, size uintptr      // of that list, and of the struct
	codes        []reflect.StructField
	lists        []errorFields
}

// errorFieldsByKey is a cache, by the low byte of the API key.
var errorFieldsByKey [256]atomic.Pointer[errorFields]

// errorFieldsOf takes a response that is a pointer.
func errorFieldsOf(key int16, response kmsg.Response) *errorFields {
	t, cached := reflect.TypeOf(response), &errorFieldsByKey[uint8(key)]
	fields := cached.Load()
	if fields == nil || fields.response != t {
		fields = new(findErrorFields(t.Elem()))
		fields.response = t
		cached.Store(fields)
	}
	return fields
}

func findErrorFields(t reflect.Type) (found errorFields) {
	// The partitions of a Metadata response are many, and their errors are all retriable.
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[kmsg.MetadataResponseTopicPartition]() {
		return found
	}
	found.size = t.Size()
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case f.Type.Kind() == reflect.Int16 && (f.Name == "ErrorCode" || f.Name == "AcknowledgeErrorCode"):
			found.codes = append(found.codes, f)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().PkgPath() == reflect.TypeFor[kmsg.Tags]().PkgPath(): // Those are not recursive.
			if list := findErrorFields(f.Type.Elem()); len(list.codes)+len(list.lists) > 0 {
				list.index, list.offset = i, f.Offset
				found.lists = append(found.lists, list)
			}
		}
	}
	return found
}

// failed reports whether one of n structs at p has an error. It reads at offsets, because every successful response passes
// here. p must point to the type that f was derived from, which errorFieldsOf ensures.
func (f *errorFields) failed(p unsafe.Pointer, n int) bool {
	end := uintptr(n) * f.size
	for i := range f.codes {
		for at := f.codes[i].Offset; at < end; at += f.size {
			if *(*int16)(unsafe.Add(p, at)) != 0 {
				return true
			}
		}
	}
	for i := range f.lists {
		for at := f.lists[i].offset; at < end; at += f.size {
			list := *(*[]byte)(unsafe.Add(p, at)) // All slices have one header, whose length counts elements.
			if len(list) > 0 && f.lists[i].failed(unsafe.Pointer(&list[0]), len(list)) {
				return true
			}
		}
	}
	return false
}

// errorWalk records the errors of one response.
type errorWalk struct {
	r       *Request
	purpose purpose
	// The partitions of a resource often share an error.
	lastResource acl.Resource
	lastCode     int16
}

// visit keeps only the top-level message of a member or producer. The others can quote a secret or name another resource.
func (w *errorWalk) visit(v reflect.Value, fields *errorFields, resource acl.Resource, top bool) {
	message := ""
	if w.purpose != toTakePart {
		resource = resourceIn(v, resource)
	} else if top {
		message, _ = textField(v, "ErrorMessage")
	}
	for _, f := range fields.codes {
		switch code, key := int16(v.FieldByIndex(f.Index).Int()), kmsg.Key(w.r.Key); {
		case code == w.lastCode && resource == w.lastResource:
		case w.purpose == toRead && !slices.Contains(refusedReads, kerr.TypedErrorForCode(code)):
		case key == kmsg.ShareFetch && isBrokersFault(code): // Health reports it.
		case code != 0 && w.r.isRecorded(resource):
		case code != 0:
			w.lastResource, w.lastCode = resource, code
			w.r.rejected(resource, code, message)
		case key == kmsg.CreateTopics:
			w.r.broker.decide(w.r.subject(samples.TopicCreated, "", resource), "the client requested it", "")
		case key == kmsg.DeleteTopics:
			w.r.broker.decide(w.r.subject(samples.TopicDeleted, "", resource), "the client requested it", "")
		}
	}
	for i := range fields.lists {
		list := v.Field(fields.lists[i].index)
		for j := range list.Len() {
			w.visit(list.Index(j), &fields.lists[i], resource, false)
		}
	}
}

// resource returns the transactional id or group that a request names, if any.
func (r *Request) resource() acl.Resource {
	body := r.Body
	if init, ok := body.(*phases.InitProducerIDRequest); ok {
		body = &init.Known
	}
	if body == nil { // The request's version is not supported.
		return acl.Resource{}
	}
	return resourceIn(reflect.ValueOf(body).Elem(), acl.Resource{})
}

// resourceIn returns the resource that a struct of kmsg names, or else outer.
func resourceIn(v reflect.Value, outer acl.Resource) acl.Resource {
	for _, f := range []struct {
		field string
		of    func(string) acl.Resource
	}{{"TransactionalID", acl.TransactionalID}, {"Group", acl.Group}, {"GroupID", acl.Group}, {"Topic", acl.Topic}} {
		if name, ok := textField(v, f.field); ok {
			return f.of(name)
		}
	}
	if name, ok := textField(v, "ResourceName"); ok {
		switch v.FieldByName("ResourceType").Interface() {
		case kmsg.ConfigResourceTypeTopic:
			return acl.Topic(name)
		case kmsg.ConfigResourceTypeGroupConfig:
			return acl.Group(name)
		}
	}
	return outer
}

func textField(v reflect.Value, name string) (string, bool) {
	if f := reflect.Indirect(v.FieldByName(name)); f.Kind() == reflect.String {
		return f.String(), true
	}
	return "", false
}
