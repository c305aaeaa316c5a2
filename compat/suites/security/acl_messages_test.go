package security

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// values sets request fields by name, at any depth. The keys "topics" and "groups" list the elements of the
// request's topic and group arrays; any other array of structures gets one element.
type values map[string]any

// topicIDs builds requests. A topic that is not in the map gets an id that no broker knows.
type topicIDs map[string][16]byte

func (ids topicIDs) request(key kmsg.Key, version int16, own values) kmsg.Request {
	set := values{
		"topics": []string{"t.a", "t.b", "u", "t.none"}, "groups": []string{"g.a", "g.none", "h"},
		"Group": "g.a", "GroupID": "g.share", "TransactionalID": "x.a", "TimeoutMillis": 30_000,
		"ForgottenTopics": nil, "ForgottenTopicsData": nil, "AcknowledgementBatches": nil, "ReplicaAssignment": nil,
		"MaxBytes": 1 << 20, "PartitionMaxBytes": 1 << 20, "MaxRecords": 100, "BatchSize": 100, "ReplicaID": -1,
		"IncludeAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true, "IncludeClusterAuthorizedOperations": true,
	}
	maps.Copy(set, own)
	req := key.Request()
	req.SetVersion(version)
	ids.fill(reflect.ValueOf(req).Elem(), set, nil)
	return req
}

func (ids topicIDs) fill(v reflect.Value, set, element values) {
	for field, target := range v.Fields() {
		value, given := set[field.Name]
		if own, ok := element[field.Name]; ok && (!given || value != nil) {
			value, given = own, true
		}
		switch {
		case given && value == nil:
		case given && target.Kind() == reflect.Pointer:
			target.Set(reflect.New(field.Type.Elem()))
			target.Elem().Set(reflect.ValueOf(value))
		case given:
			target.Set(reflect.ValueOf(value).Convert(field.Type))
		case target.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			for _, each := range ids.elements(field.Type.Elem(), set) {
				item := reflect.New(field.Type.Elem())
				item.Interface().(interface{ Default() }).Default()
				ids.fill(item.Elem(), set, each)
				target.Set(reflect.Append(target, item.Elem()))
			}
		case field.Name == "Partitions":
			target.Set(reflect.ValueOf([]int32{0}))
		case field.Name == "TopicNames" || field.Name == "SubscribedTopicNames":
			target.Set(reflect.ValueOf(set["topics"]))
		case field.Name == "Groups" || field.Name == "GroupIDs":
			target.Set(reflect.ValueOf(set["groups"]))
		}
	}
}

func (ids topicIDs) elements(item reflect.Type, set values) (all []values) {
	switch {
	case strings.HasSuffix(item.Name(), "Topic"), strings.HasSuffix(item.Name(), "Resource"):
		for _, name := range set["topics"].([]string) {
			id, known := ids[name]
			if !known {
				copy(id[:], name)
			}
			all = append(all, values{"Topic": name, "TopicID": id, "ResourceName": name})
		}
	case strings.HasSuffix(item.Name(), "Group"):
		for _, id := range set["groups"].([]string) {
			all = append(all, values{"Group": id, "GroupID": id})
		}
	default:
		all = []values{nil}
	}
	return all
}

// authorizationCodes are the error codes that report a denial.
var authorizationCodes = []int64{29, 30, 31, 53, 65}

// nameFields are the response fields that reveal a resource.
var nameFields = []string{"Topic", "Group", "GroupID", "TransactionalID", "ResourceName", "Key", "User", "PrincipalName"}

// summarize reduces a response to its error codes, authorized operations and resource names, with arrays sorted. Of
// a structure that reports a denial it keeps every non-zero field except the message, because any of them could
// leak something.
func summarize(resp kmsg.Response) string {
	return topicIDs(nil).summarize(reflect.ValueOf(resp).Elem())
}

func (ids topicIDs) summarize(v reflect.Value) string {
	var denied bool
	for _, name := range []string{"ErrorCode", "ConfigErrorCode"} {
		code := v.FieldByName(name)
		denied = denied || code.IsValid() && slices.Contains(authorizationCodes, code.Int())
	}
	var parts []string
	for i := range v.NumField() {
		field := reflect.Indirect(v.Field(i))
		if !field.IsValid() || field.IsZero() {
			continue
		}
		name := v.Type().Field(i).Name
		switch {
		case name == "Version" || name == "UnknownTags" || strings.HasSuffix(name, "Message"):
		case field.Kind() == reflect.Struct:
			parts = append(parts, ids.summarize(field))
		case field.Kind() == reflect.Slice:
			parts = append(parts, ids.summarizeList(field, denied))
		case name == "TopicID":
			for topic, id := range ids {
				if id == field.Interface() {
					parts = append(parts, "id:"+topic)
				}
			}
		case slices.Contains(nameFields, name):
			if strings.HasPrefix(field.String(), "__") { // the brokers create internal topics at different times
				return ""
			}
			parts = append(parts, field.String())
		case strings.HasSuffix(name, "AuthorizedOperations"):
			parts = append(parts, fmt.Sprintf("ops=%x", uint32(field.Int())))
		case denied || strings.HasSuffix(name, "ErrorCode"):
			parts = append(parts, fmt.Sprint(name, "=", field))
		}
	}
	return strings.Join(strings.Fields(strings.Join(parts, " ")), " ")
}

func (ids topicIDs) summarizeList(list reflect.Value, keepEmpty bool) string {
	var items []string
	for i := range list.Len() {
		text := ""
		if item := list.Index(i); item.Kind() == reflect.Struct {
			text = ids.summarize(item)
		}
		if text != "" || keepEmpty {
			items = append(items, "{"+text+"}")
		}
	}
	slices.Sort(items)
	return strings.Join(items, "")
}
