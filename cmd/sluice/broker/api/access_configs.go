package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// configResource returns the resource whose ACLs protect a configuration.
func configResource(kind kmsg.ConfigResourceType, name string) acl.Resource {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return acl.Topic(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return acl.Group(name)
	}
	return acl.Cluster()
}

func describeConfigsRule(r *Request, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	type resource = kmsg.DescribeConfigsRequestResource
	check := func(c resource) error {
		return r.check(acl.DescribeConfigs, configResource(c.ResourceType, c.ResourceName))
	}
	return withhold(r, &req.Resources, check, func(resp *kmsg.DescribeConfigsResponse, c resource, err error) {
		resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
			ResourceType: c.ResourceType, ResourceName: c.ResourceName, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err),
		})
	})
}

func alterConfigsRule(r *Request, req *kmsg.AlterConfigsRequest) kmsg.Response {
	type resource = kmsg.AlterConfigsRequestResource
	check := func(c resource) error {
		if c.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			return kafkaproto.Faultf(kerr.InvalidRequest, "Use IncrementalAlterConfigs to change broker loggers.")
		}
		target := configResource(c.ResourceType, c.ResourceName)
		err := r.checkAlterConfigs(target)
		for i := 0; err == nil && i < len(c.Configs); i++ {
			err = r.checkSetting(target, c.Configs[i].Name, c.Configs[i].Value)
		}
		if err == nil && target.Type == acl.TypeGroup {
			err = r.checkGroupReplacement(c)
		}
		return err
	}
	return withhold(r, &req.Resources, check, func(resp *kmsg.AlterConfigsResponse, c resource, err error) {
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: c.ResourceType, ResourceName: c.ResourceName, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err),
		})
	})
}

func incrementalAlterConfigsRule(r *Request, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	type resource = kmsg.IncrementalAlterConfigsRequestResource
	named := r.namedAuthors().check()
	check := func(c resource) error {
		target := configResource(c.ResourceType, c.ResourceName)
		err := cmp.Or(named, r.checkAlterConfigs(target))
		for _, change := range c.Configs {
			if err == nil && change.Op != kmsg.IncrementalAlterConfigOpDelete {
				err = r.checkSetting(target, change.Name, change.Value)
			}
		}
		if err == nil && target.Type == acl.TypeGroup {
			err = r.checkGroupIncrement(c)
		}
		return err
	}
	return withhold(r, &req.Resources, check, func(resp *kmsg.IncrementalAlterConfigsResponse, c resource, err error) {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: c.ResourceType, ResourceName: c.ResourceName, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err),
		})
	})
}

func (r *Request) checkAlterConfigs(target acl.Resource) error {
	if err := r.check(acl.AlterConfigs, target); err != nil || target.Type != acl.TypeTopic {
		return err
	}
	img := r.broker.Controller.Image()
	if t := img.Topic(target.Name); t != nil && t.IsView() {
		return r.requireOnTopic(acl.Read, img.Source(t).Name, "Altering a view needs Read permission on its source.")
	}
	return nil
}

// checkSetting authorizes a setting that makes the broker read, write or delete records on the client's behalf.
func (r *Request) checkSetting(target acl.Resource, name string, given *string) error {
	value := strings.TrimSpace(unnull(given)) // as the controller stores it
	if err := r.checkSelectedSubjects(target, name, value); err != nil {
		return err
	}
	switch {
	case !startsJob(target.Type, name, given):
		return nil
	case name == config.ViewSource:
		return cmp.Or(r.requireOnTopic(acl.Read, value, "Creating a view needs Read permission on its source."), r.broker.Authorizer.CheckNewAuthor(r.actor()))
	case name == config.RegistryFollowKey && !r.allow(acl.Alter, acl.Cluster()):
		return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "A followed topic can change every subject, so %s needs Alter permission on the cluster.", name)
	case name == config.RegistryFollowKey:
		return r.requireOnTopic(acl.Read, value, "Following a topic needs Read permission on it.")
	case target.Type == acl.TypeTopic:
		return r.requireOnTopic(acl.Delete, target.Name, "Acked retention needs Delete permission on the topic.")
	case name == config.DeadLetterTopicKey:
		return r.checkDeadLetters(value, r.broker.Controller.Image().GroupConfig(target.Name)[config.DeadLetterCopyKey] == "true")
	}
	return r.checkDeadLetters(r.broker.Controller.Image().GroupConfig(target.Name)[config.DeadLetterTopicKey], true)
}

// checkSelectedSubjects authorizes a setting that extends the ACLs of a topic or its views to existing subjects.
func (r *Request) checkSelectedSubjects(target acl.Resource, key, value string) error {
	img, names := r.broker.Controller.Image(), []string{target.Name}
	if target.Type != acl.TypeTopic || !rules.SelectsRecordNames(map[string]string{key: value}) &&
		(key != config.ViewSource || img.Topic(value) == nil || !rules.SelectsRecordNames(img.Topic(value).Config)) {
		return nil
	}
	if t := img.Topic(target.Name); t != nil {
		for _, view := range img.Views(t.ID) {
			names = append(names, view.Name)
		}
	}
	for subject := range img.Schemas().Subjects("") {
		topic := rules.RecordTopic(img, subject)
		if slices.Contains(names, topic) && rules.SelectedBy(img, subject) != topic && !r.allow(acl.Write, acl.Topic(rules.Topic(subject))) {
			return kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "With TopicRecordNameStrategy, the ACLs of topic %s also apply to existing "+
				"subjects that begin with %s-, so this needs Write permission on those names.", topic, topic)
		}
	}
	return nil
}

// checkDeadLetters authorizes a group's dead-letter topic, which is empty if it is not set yet.
func (r *Request) checkDeadLetters(topic string, copiesRecords bool) error {
	img := r.broker.Controller.Image()
	if topic != "" {
		if err := r.requireOnTopic(acl.Write, topic, "Dead-letter settings need Write permission on the dead-letter topic."); err != nil {
			return err
		}
		if img.Topic(topic) == nil && r.checkCreate(topic) != nil {
			return kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "A dead-letter topic that does not exist needs Create permission.")
		}
	}
	if !copiesRecords {
		return nil
	}
	return r.broker.Authorizer.CheckNewAuthor(r.actor())
}

// requireOnTopic is check with a specific error message.
func (r *Request) requireOnTopic(op acl.Operation, topic, message string) error {
	if r.allow(op, acl.Topic(topic)) {
		return nil
	}
	return kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "%s", message)
}
