package api

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/txn/coordinator"
)

func authorizerRig(t *testing.T, allowIfNoACL bool) *rig {
	t.Helper()
	return newRig(t, rigOptions{config: map[string]string{
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found": strconv.FormatBool(allowIfNoACL), "transaction.two.phase.commit.enable": "true",
	}})
}

func anonymousACL(op acl.Operation, resource acl.Resource) acl.Binding {
	return acl.Binding{Type: resource.Type, Name: resource.Name, Pattern: acl.Literal, Principal: "User:ANONYMOUS",
		Host: "127.0.0.0/8", Operation: op, Permission: acl.Allow}
}

func (r *rig) addACLs(bindings ...acl.Binding) {
	r.t.Helper()
	res, err := r.broker.Controller.Do(meta.CreateACLs{Bindings: bindings})
	if err != nil || errors.Join(res.(meta.CreateACLsResult).Errs...) != nil {
		r.t.Fatal(res, err)
	}
}

// TestEveryAPIHasARule also sends every version without any permission, which must produce a valid response.
func TestEveryAPIHasARule(t *testing.T) {
	r := authorizerRig(t, false)
	topic := r.create("t", 1)
	before := r.broker.Controller.Image().Version()
	for _, row := range r.broker.rows {
		if accessRules[kmsg.Key(row.Key)] == nil {
			t.Fatalf("%s has no entry in accessRules", row.Name)
		}
		for v := row.Min; v <= row.Max; v++ {
			c, req := r.dial(), sample(row.Key, v, topic)
			c.send(req)
			c.receive(req)
		}
	}
	if after := r.broker.Controller.Image().Version(); after != before || topic.Partitions[0].LogEnd() != 0 {
		t.Errorf("denied requests wrote %d metadata records and %d records", after-before, topic.Partitions[0].LogEnd())
	}
}

// replaceRule changes the rule of an API for one test, which must not be parallel.
func replaceRule(t *testing.T, key kmsg.Key, rule accessRule) {
	old := accessRules[key]
	accessRules[key] = rule
	t.Cleanup(func() { accessRules[key] = old })
}

func TestAPIWithoutRuleIsDenied(t *testing.T) {
	replaceRule(t, kmsg.Metadata, nil)
	c := authorizerRig(t, true).dial()
	c.send(kmsg.NewPtrMetadataRequest())
	c.wantClosed("Metadata without a rule")
}

func TestDataPathAuthorizationAllocatesNothing(t *testing.T) {
	requests := make(chan *Request, 1)
	replaceRule(t, kmsg.Metadata, func(r *Request) kmsg.Response {
		requests <- &Request{Request: &server.Request{Conn: r.Conn}, broker: r.broker, row: r.row, Version: 13}
		return nil
	})
	r := authorizerRig(t, false)
	topic := r.create("topic-5000", 1)
	bindings := []acl.Binding{anonymousACL(acl.Write, acl.TransactionalID("*"))}
	for n := 1; n < 10_000; n++ {
		b := anonymousACL(acl.All, acl.Topic(fmt.Sprint("topic-", n)))
		b.Pattern += acl.Pattern(n % 2)
		bindings = append(bindings, b)
	}
	r.addACLs(bindings...)
	ask[*kmsg.MetadataResponse](r.dial(), kmsg.NewPtrMetadataRequest(), 1)

	req := <-requests
	fetch, part := &fetchOp{b: r.broker, r: req}, &fetchPart{fetchKey: fetchKey{id: topic.ID}}
	allocs := testing.AllocsPerRun(100, func() {
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch} {
			req.Key = key.Int16()
			r.broker.authorize(req)
			req.auditChanges()
		}
		_, produceErr := req.authorizedTopic(acl.Write, topic.Name, kafkaproto.TopicID{}, false)
		_, fetchErr := fetch.authorizedTopic(part)
		if err := cmp.Or(produceErr, fetchErr, req.checkTransaction("id", false)); err != nil {
			t.Fatal(err)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestTwoPhaseCommitNeedsPermission(t *testing.T) {
	r := authorizerRig(t, false)
	r.addACLs(anonymousACL(acl.Write, acl.TransactionalID("*")), anonymousACL(acl.TwoPhaseCommit, acl.TransactionalID("allowed")))
	c := r.dial()
	for _, id := range []string{"allowed", "denied"} {
		noTimeout, enable, keep := kmsg.NewPtrInitProducerIDRequest(), phases.NewInitProducerIDRequest(), phases.NewInitProducerIDRequest()
		noTimeout.TransactionalID, noTimeout.TransactionTimeoutMillis = &id, coordinator.NoTimeout
		enable.Known.TransactionalID, enable.Enable2PC = &id, true
		keep.Known.TransactionalID, keep.KeepPreparedTxn = &id, true
		prepare := &kmsg.AddPartitionsToTxnRequest{TransactionalID: id}
		prepare.UnknownTags.Set(phases.TagPrepare, nil)
		prepared, _ := phases.Tag(&ask[*kmsg.AddPartitionsToTxnResponse](c, prepare, 3).UnknownTags, phases.TagPrepare)
		for name, code := range map[string]int16{
			"no timeout": ask[*kmsg.InitProducerIDResponse](c, noTimeout, 4).ErrorCode,
			"enable":     ask[*phases.InitProducerIDResponse](c, enable, 6).Known.ErrorCode,
			"keep":       ask[*phases.InitProducerIDResponse](c, keep, 6).Known.ErrorCode,
			"prepare":    int16(binary.BigEndian.Uint16(prepared)),
		} {
			if (code == kerr.TransactionalIDAuthorizationFailed.Code) != (id == "denied") {
				t.Errorf("%s, id %s: %v", name, id, kerr.ErrorForCode(code))
			}
		}
	}
}
