package rules

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// maxSubjectBytes limits a subject with its context.
const maxSubjectBytes = 1024

// Split returns the context of a subject, which is "" for the default context, and its unqualified name.
func Split(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return "", subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	if context == "." {
		context = ""
	}
	return context, name
}

// Qualify returns the stored form of a subject. An unqualified subject is placed in context.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = Split(subject)
	}
	if context == "" {
		return subject
	}
	return ":" + context + ":" + subject
}

// CheckSubject rejects a name that cannot be stored. It accepts the names of the registry and of a context.
func CheckSubject(subject string) error {
	_, name := Split(subject)
	switch {
	case len(subject) > maxSubjectBytes:
		return Errorf(InvalidSubject, "The subject has %d bytes, and the limit is %d.", len(subject), maxSubjectBytes)
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return Errorf(InvalidSubject, "Subject %q has a control character or is not UTF-8.", subject)
	case strings.HasPrefix(name, ":.") || strings.HasPrefix(name, ":*:") || strings.HasPrefix(subject, ":.:"):
		return Errorf(InvalidSubject, "Subject %q is invalid: a subject in a context has the form :.context:name.", subject)
	}
	return nil
}

// Topic returns the topic resource that a subject's name stands for. It is "" for the registry and for a context.
func Topic(subject string) string {
	_, name := Split(subject)
	for _, suffix := range []string{"-value", "-key"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok && topic != "" {
			return topic
		}
	}
	return name
}

// RecordTopic returns the topic that would select a subject with TopicRecordNameStrategy, or "". Record names have no hyphen.
func RecordTopic(img *meta.Image, subject string) string {
	_, name := Split(subject)
	if at := strings.LastIndexByte(name, '-'); at > 0 && name == Topic(subject) && img.Topic(name) == nil {
		return name[:at]
	}
	return ""
}

// SelectsRecordNames reports whether a topic's settings have TopicRecordNameStrategy.
func SelectsRecordNames(settings map[string]string) bool {
	const want = string(config.TopicRecordName)
	return settings["confluent.value.subject.name.strategy"] == want || settings["confluent.key.subject.name.strategy"] == want
}

// SelectedBy returns the topic whose subject name strategy selects a subject, or else Topic(subject). A view has the
// strategy of its source.
func SelectedBy(img *meta.Image, subject string) string {
	if t := img.Topic(RecordTopic(img, subject)); t != nil && SelectsRecordNames(img.Source(t).Config) {
		return t.Name
	}
	return Topic(subject)
}

// Resource returns the resource whose ACLs decide an operation on a subject: the cluster for the registry and for a
// context, and otherwise the topic that selects the subject. An ACL that matches the subject's own name takes precedence
// over everything but a Deny on that topic. decide decides the operation for the caller.
func Resource(img *meta.Image, subject string, decide func(acl.Resource) acl.Decision) acl.Resource {
	own, topic := acl.Topic(Topic(subject)), acl.Topic(SelectedBy(img, subject))
	if own.Name == "" {
		return acl.Cluster()
	} else if own == topic {
		return own
	}
	if d := decide(topic); d.Reason == acl.NoACL || decide(own).Binding != nil && (d.Allowed || d.Binding == nil) {
		return own
	}
	return topic
}

// Latest is the version number that stands for the newest version.
const Latest int32 = -1

// Version returns a version of a subject. A soft-deleted one counts only if deleted is true.
func (s State) Version(subject string, version int32, deleted bool) (meta.SubjectVersion, error) {
	if v, ok := s.Schemas.Version(subject, version); ok && (deleted || !v.Deleted) {
		return v, nil
	}
	for v := range s.Schemas.Versions(subject) {
		switch {
		case v.Deleted && !deleted:
		case version == Latest:
			return v, nil
		default:
			return v, Errorf(NoVersion, "Version %d not found.", version)
		}
	}
	return meta.SubjectVersion{}, errNoSubject(subject)
}
