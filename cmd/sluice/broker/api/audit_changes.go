package api

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// changeAudits has the function that arranges the audit events of each administrative API.
var changeAudits = map[kmsg.Key]func(*Request){
	kmsg.CreateTopics:              evenUnaudited(auditCreateTopics),
	kmsg.DeleteTopics:              onResponse(auditDeleteTopics),
	kmsg.DeleteRecords:             onResponse(auditDeleteRecords),
	kmsg.CreatePartitions:          onResponse(auditCreatePartitions),
	kmsg.AlterConfigs:              evenUnaudited(auditAlterConfigs),
	kmsg.IncrementalAlterConfigs:   evenUnaudited(auditIncrementalAlterConfigs),
	kmsg.DeleteGroups:              onResponse(auditDeleteGroups),
	kmsg.OffsetDelete:              onResponse(auditOffsetDelete),
	kmsg.AlterShareGroupOffsets:    onResponse(auditAlterShareOffsets),
	kmsg.DeleteShareGroupOffsets:   onResponse(auditDeleteShareOffsets),
	kmsg.WriteTxnMarkers:           onResponse(auditMarkers),
	kmsg.ElectLeaders:              onResponse(auditElections),
	kmsg.AlterPartitionAssignments: onResponse(auditReassignments),
	kmsg.UpdateFeatures:            onResponse(auditFeatures),
	kmsg.CreateACLs:                onResponse(auditCreateACLs),
	kmsg.DeleteACLs:                onResponse(auditDeleteACLs),
	kmsg.AlterClientQuotas:         onResponse(auditQuotas),
	kmsg.AlterUserSCRAMCredentials: onResponse(auditCredentials),

	kmsg.UnregisterBroker: onResponse(func(r *Request, req *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse) {
		r.changed(acl.Cluster(), resp.ErrorCode, "broker %d", req.BrokerID)
	}),
	kmsg.AddRaftVoter: onResponse(func(r *Request, req *kmsg.AddRaftVoterRequest, resp *kmsg.AddRaftVoterResponse) {
		r.changed(acl.Cluster(), resp.ErrorCode, "broker %d", req.VoterID)
	}),
	kmsg.RemoveRaftVoter: onResponse(func(r *Request, req *kmsg.RemoveRaftVoterRequest, resp *kmsg.RemoveRaftVoterResponse) {
		r.changed(acl.Cluster(), resp.ErrorCode, "broker %d", req.VoterID)
	}),
	kmsg.CreateDelegationToken: onResponse(func(r *Request, _ kmsg.Request, resp *kmsg.CreateDelegationTokenResponse) {
		r.changed(acl.DelegationToken(resp.TokenID), resp.ErrorCode, "owner %s:%s", resp.PrincipalType, resp.PrincipalName)
	}),
}

// auditChanges arranges the audit events of a request. It runs after authorize, so the events cover only the
// resources that were allowed.
func (r *Request) auditChanges() {
	if arrange := changeAudits[kmsg.Key(r.Key)]; arrange != nil {
		if dryRun := reflect.ValueOf(r.Body).Elem().FieldByName("ValidateOnly"); !dryRun.IsValid() || !dryRun.Bool() {
			arrange(r)
			amend(r, r.noteChange)
		}
	}
}

func onResponse[Q kmsg.Request, R kmsg.Response](record func(*Request, Q, R)) func(*Request) {
	return func(r *Request) {
		if r.audited() {
			evenUnaudited(record)(r)
		}
	}
}

// evenUnaudited is onResponse for the APIs that change settings, whose functions also report the ignored ones.
func evenUnaudited[Q kmsg.Request, R kmsg.Response](record func(*Request, Q, R)) func(*Request) {
	return func(r *Request) {
		req := r.Body.(Q)
		amend(r, func(resp R) { record(r, req, resp) })
	}
}

// audited reports whether changes are recorded. A broker without any security keeps them out of its log.
func (r *Request) audited() bool {
	return r.broker.Authorizer != nil || r.broker.Audit.HasFile() || r.Info().principal() != authn.Anonymous
}

// changed records a change. It takes an error code, because an error message may quote a secret.
func (r *Request) changed(resource acl.Resource, code int16, format string, args ...any) {
	if r.audited() {
		r.recordChange(resource, code, fmt.Sprintf(format, args...))
	}
}

func (r *Request) recordChange(resource acl.Resource, code int16, detail string) {
	var failure error
	if known := kerr.TypedErrorForCode(code); known != nil {
		failure = errors.New(known.Message) // The library's description of a code may not fit the request.
	}
	r.broker.Audit.Changed(r.actor(), resource.String(), detail, failure)
}

// auditAutoCreation records the topics that the broker has created for a request.
func (r *Request) auditAutoCreation(res meta.Result) {
	created, _ := res.(meta.CreateTopicsResult)
	for _, t := range created.Topics {
		if t.Err != nil {
			r.rejectedEarly(acl.Topic(t.Name), t.Err)
			continue
		}
		r.changed(acl.Topic(t.Name), 0, "created automatically with %d partitions", t.Partitions)
		reason, remedy := "the streams application needs this internal topic", ""
		if r.Key == int16(kmsg.Metadata) {
			reason = "the client named a topic that did not exist"
			remedy = "if the name is wrong, correct the client and delete the topic; auto.create.topics.enable=false prevents this"
		}
		r.broker.decide(r.subject(samples.TopicCreated, "automatic", acl.Topic(t.Name)), reason, remedy)
	}
}

// auditedSetting returns name=value. It hides passwords, and values of unknown keys, which may be misspelled ones.
func auditedSetting(kind kmsg.ConfigResourceType, name string, value *string) string {
	if value == nil {
		return name
	}
	if _, isLevel := loggers.ParseLevel(*value); isLevel && kind == kmsg.ConfigResourceTypeBrokerLogger {
		return fmt.Sprintf("%s=%q", name, *value)
	}
	if meta.ResourceType(kind) == meta.ResourceLimit {
		return fmt.Sprintf("%.80s=%.300q", name, *value)
	}
	for _, find := range []func(string) (*config.Key, bool){config.BrokerKey, config.TopicKey, config.GroupKey, config.ClientMetrics{}.Key} {
		if key, ok := find(name); ok && !key.Sensitive() {
			return fmt.Sprintf("%s=%.300q", name, *value)
		}
	}
	return name + "=[hidden]"
}

func auditCreateTopics(r *Request, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	settings, named := make(map[string][]kmsg.CreateTopicsRequestTopicConfig), r.namedAuthors()
	for _, t := range req.Topics {
		settings[t.Topic] = append(settings[t.Topic], t.Configs...)
	}
	for _, t := range resp.Topics {
		r.changed(acl.Topic(t.Topic), t.ErrorCode, "partitions %d, replicas %d", t.NumPartitions, t.ReplicationFactor)
		for i, c := range settings[t.Topic] {
			r.changedSetting(describedResource{kmsg.ConfigResourceTypeTopic, t.Topic}, t.ErrorCode, i, kmsg.IncrementalAlterConfigOpSet, c.Name, c.Value)
		}
		named.audit(t.Topic, func(detail string) { r.changed(acl.Topic(t.Topic), t.ErrorCode, "%s", detail) })
		delete(settings, t.Topic)
	}
}

func auditDeleteTopics(r *Request, _ kmsg.Request, resp *kmsg.DeleteTopicsResponse) {
	for _, t := range resp.Topics {
		r.changed(acl.Topic(unnull(t.Topic)), t.ErrorCode, "id %s", kafkaproto.TopicID(t.TopicID))
	}
}

func auditDeleteRecords(r *Request, _ kmsg.Request, resp *kmsg.DeleteRecordsResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r.changed(acl.Topic(t.Topic), p.ErrorCode, "partition %d, log start offset %d", p.Partition, p.LowWatermark)
		}
	}
}

func auditCreatePartitions(r *Request, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	counts := make(map[string]int32)
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	for _, t := range resp.Topics {
		r.changed(acl.Topic(t.Topic), t.ErrorCode, "partitions %d", counts[t.Topic])
	}
}

// changedConfig records one change of a configuration. Each setting has its own event, so that a long value cannot
// push another setting beyond the length limit of an event.
func (r *Request) changedConfig(of describedResource, code int16, change string) {
	if r.audited() {
		r.recordConfigChange(of, code, change)
	}
}

func (r *Request) recordConfigChange(of describedResource, code int16, change string) {
	resource := configResource(of.kind, of.name)
	if meta.ResourceType(of.kind) == meta.ResourceLimit {
		change = fmt.Sprintf("LIMIT %.250q: %s", of.name, change)
	} else if resource.Type == acl.TypeCluster {
		change = fmt.Sprintf("%s %.100q: %s", of.kind, of.name, change)
	}
	r.recordChange(resource, code, change)
}

func auditAlterConfigs(r *Request, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	codes := make(map[describedResource]int16)
	for _, row := range resp.Resources {
		codes[describedResource{row.ResourceType, row.ResourceName}] = row.ErrorCode
	}
	for _, row := range req.Resources {
		of := describedResource{row.ResourceType, row.ResourceName}
		r.changedConfig(of, codes[of], "replace all settings")
		for i, c := range row.Configs {
			r.changedSetting(of, codes[of], i, kmsg.IncrementalAlterConfigOpSet, c.Name, c.Value)
		}
	}
}

func auditIncrementalAlterConfigs(r *Request, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse) {
	codes, named := make(map[describedResource]int16), r.namedAuthors()
	for _, row := range resp.Resources {
		codes[describedResource{row.ResourceType, row.ResourceName}] = row.ErrorCode
	}
	for _, row := range req.Resources {
		of := describedResource{row.ResourceType, row.ResourceName}
		for i, c := range row.Configs {
			r.changedSetting(of, codes[of], i, c.Op, c.Name, c.Value)
		}
		named.audit(row.ResourceName, func(detail string) { r.changedConfig(of, codes[of], detail) })
	}
}

func (n namedAuthors) audit(name string, record func(detail string)) {
	for _, j := range n.jobs {
		if j.Name == name {
			record(fmt.Sprintf("author %.300q of %.20s%.1000s", j.Author, j.Kind, authors.InGroups(j.Groups)))
		}
	}
}

func auditDeleteGroups(r *Request, _ kmsg.Request, resp *kmsg.DeleteGroupsResponse) {
	for _, g := range resp.Groups {
		r.changed(acl.Group(g.Group), g.ErrorCode, "")
	}
}

func auditOffsetDelete(r *Request, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r.changed(acl.Group(req.Group), cmp.Or(resp.ErrorCode, p.ErrorCode), "partition %s-%d", t.Topic, p.Partition)
		}
	}
}

func auditAlterShareOffsets(r *Request, req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r.changed(acl.Group(req.GroupID), cmp.Or(resp.ErrorCode, p.ErrorCode), "partition %s-%d", t.Topic, p.Partition)
		}
	}
}

func auditDeleteShareOffsets(r *Request, req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse) {
	for _, t := range resp.Topics {
		r.changed(acl.Group(req.GroupID), cmp.Or(resp.ErrorCode, t.ErrorCode), "topic %s", t.Topic)
	}
}

func auditMarkers(r *Request, _ kmsg.Request, resp *kmsg.WriteTxnMarkersResponse) {
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				r.changed(acl.Topic(t.Topic), p.ErrorCode, "partition %d, producer id %d", p.Partition, m.ProducerID)
			}
		}
	}
}

func auditElections(r *Request, _ kmsg.Request, resp *kmsg.ElectLeadersResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != kerr.ElectionNotNeeded.Code {
				r.changed(acl.Topic(t.Topic), p.ErrorCode, "partition %d", p.Partition)
			}
		}
	}
}

func auditReassignments(r *Request, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse) {
	codes := make(map[kafkaproto.TopicPartition]int16)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			code := cmp.Or(resp.ErrorCode, codes[kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}])
			r.changed(acl.Topic(t.Topic), code, "partition %d, replicas %v", p.Partition, p.Replicas)
		}
	}
}

func auditFeatures(r *Request, req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse) {
	for _, u := range req.FeatureUpdates {
		r.changed(acl.Cluster(), resp.ErrorCode, "%s=%d", u.Feature, u.MaxVersionLevel)
	}
}

func auditCreateACLs(r *Request, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i, c := range req.Creations {
		r.changedACL(aclwire.BindingOf(c), resp.Results[i].ErrorCode)
	}
}

func auditDeleteACLs(r *Request, _ kmsg.Request, resp *kmsg.DeleteACLsResponse) {
	for i, row := range resp.Results {
		if row.ErrorCode != 0 {
			r.changed(acl.Cluster(), row.ErrorCode, "filter %d", i)
		}
		for _, m := range row.MatchingACLs {
			r.changedACL(aclwire.DeletedBinding(m), m.ErrorCode)
		}
	}
}

func (r *Request) changedACL(b acl.Binding, code int16) {
	r.changed(acl.Resource{Type: b.Type, Name: b.Name}, code, "%s", b)
}

// auditQuotas finds the outcome of each entry by its entity, because the response may order and merge them differently.
func auditQuotas(r *Request, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	codes := make(map[string]int16)
	for _, e := range resp.Entries {
		codes[quotaEntityText(e.Entity)] = e.ErrorCode
	}
	for _, e := range req.Entries {
		entity := quotaEntityText(e.Entity)
		for _, op := range e.Ops {
			if op.Remove {
				r.changed(acl.Cluster(), codes[entity], "DELETE %s for %s", op.Key, entity)
			} else {
				r.changed(acl.Cluster(), codes[entity], "SET %s=%v for %s", op.Key, op.Value, entity)
			}
		}
	}
}

func quotaEntityText[E kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity](entity []E) string {
	var parts []string
	for _, e := range entity {
		part := kmsg.AlterClientQuotasRequestEntryEntity(e)
		parts = append(parts, part.Type+"="+*cmp.Or(part.Name, new("<default>")))
	}
	slices.Sort(parts)
	return strings.Join(parts, ",")
}

// credentialChanges describes the changes of each user, without the credentials.
func credentialChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) map[string][]string {
	mechanisms := map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}
	changes := make(map[string][]string)
	for _, d := range req.Deletions {
		changes[d.Name] = append(changes[d.Name], "DELETE "+mechanisms[d.Mechanism])
	}
	for _, u := range req.Upsertions {
		changes[u.Name] = append(changes[u.Name], "SET "+mechanisms[u.Mechanism])
	}
	return changes
}

func auditCredentials(r *Request, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) {
	changes := credentialChanges(req)
	for _, row := range resp.Results {
		r.changed(acl.User(row.User), row.ErrorCode, "%s", strings.Join(changes[row.User], ", "))
	}
}
