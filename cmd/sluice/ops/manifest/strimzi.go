package manifest

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/meta"
)

var (
	strimziQuotas = map[string]string{
		"producerByteRate": "producer_byte_rate", "consumerByteRate": "consumer_byte_rate",
		"requestPercentage": "request_percentage", "controllerMutationRate": "controller_mutation_rate",
	}
	// exponent matches a whole number as Helm prints it.
	exponent = regexp.MustCompile(`^\d(\.\d+)?e\+\d+$`)
)

// derived returns a field that a node implies.
func derived(n *yaml.Node, key, value string) field {
	text := func(s string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s, Line: n.Line}
	}
	return field{text(key), text(value)}
}

// choice returns one of the values. An absent field has the first.
func (r *reader) choice(f field, values ...string) string {
	text := cmp.Or(r.text(f), values[0])
	if !slices.Contains(values, text) {
		r.failf(f.value, "%s must be one of %s, not %.40q", f.key.Value, strings.Join(values, ", "), text)
	}
	return text
}

var strimziKinds = []string{
	"Kafka", "KafkaBridge", "KafkaConnect", "KafkaConnector", "KafkaMirrorMaker", "KafkaMirrorMaker2", "KafkaNodePool", "KafkaRebalance",
	"KafkaTopic", "KafkaUser",
}

// kubernetes reads a Kubernetes resource, or a list of them. It returns the number of Strimzi topics and users.
func (r *reader) kubernetes(f *File, n *yaml.Node, fields map[string]field, inList bool) (count int) {
	kind, metadata := r.required(n, fields, "kind"), r.mapping(fields["metadata"].value, "metadata")
	if strings.HasSuffix(kind, "List") && !inList {
		for _, item := range r.items(fields["items"]) {
			count += r.kubernetes(f, item, r.mapping(item, "an item"), true)
		}
		return count
	}
	if strings.HasPrefix(r.text(fields["apiVersion"]), "kafka.strimzi.io/") && !slices.Contains(strimziKinds, kind) {
		r.failf(n, "Strimzi has no kind %.80q; use KafkaTopic or KafkaUser, or remove the resource", kind)
		return 0
	}
	if kind != "KafkaTopic" && kind != "KafkaUser" || !strings.HasPrefix(r.required(n, fields, "apiVersion"), "kafka.strimzi.io/") {
		f.warnf(r.at(n), "%.80s %.300q is not applied: only Strimzi's KafkaTopic and KafkaUser are", kind, r.text(metadata["name"]))
		return 0
	}
	r.checkKeys(fields, "a "+kind, "apiVersion", "kind", "metadata", "spec", "status")
	cluster := r.text(r.mapping(metadata["labels"].value, "labels")["strimzi.io/cluster"])
	if r.cluster = cmp.Or(r.cluster, cluster); cluster != "" && cluster != r.cluster {
		r.failf(n, "the file has resources of the Strimzi clusters %.80q and %.80q; keep those of one", r.cluster, cluster)
	}
	switch name := r.required(n, metadata, "name"); {
	case kind == "KafkaUser":
		r.strimziUser(f, n, name, r.mapping(fields["spec"].value, "spec", "authentication", "authorization", "quotas", "template"))
	case r.text(r.mapping(metadata["annotations"].value, "annotations")["strimzi.io/managed"]) == "false":
		f.warnf(r.at(n), "KafkaTopic %.300q is not applied, because strimzi.io/managed is false", name)
	default:
		r.strimziTopic(f, n, name, r.mapping(fields["spec"].value, "spec", "topicName", "partitions", "replicas", "config"))
	}
	return 1
}

func (r *reader) strimziTopic(f *File, n *yaml.Node, name string, spec map[string]field) {
	if name = cmp.Or(r.text(spec["topicName"]), name); meta.IsInternal(name) {
		f.warnf(r.at(n), "the internal topic %s is not applied", name)
		return
	}
	spec["name"] = derived(n, "name", name)
	f.topics = append(f.topics, r.topic(n, spec, func(key, value string) (string, error) {
		if v, err := strconv.ParseFloat(value, 64); err == nil && exponent.MatchString(value) && v == math.Trunc(v) && v < 1<<53 {
			value = strconv.FormatInt(int64(v), 10)
		}
		return topicSetting(key, value)
	}))
}

func (r *reader) strimziUser(f *File, n *yaml.Node, name string, spec map[string]field) {
	login := r.mapping(spec["authentication"].value, "authentication")
	switch r.choice(login["type"], "", "scram-sha-512", "tls", "tls-external") {
	case "scram-sha-512":
		f.warnf(r.at(n), "the password of KafkaUser %.300q is not applied; a new user needs \"sluice user create\"", name)
	case "tls":
		f.warnf(r.at(n), "no certificate is issued for KafkaUser %.300q; the brokers must trust the CA of its existing one", name)
		fallthrough
	case "tls-external":
		name = "CN=" + name
	}
	if template := spec["template"]; template.value != nil {
		f.warnf(r.at(template.key), "template is not applied, because no Secret is created")
	}
	authorization := r.mapping(spec["authorization"].value, "authorization", "type", "acls")
	r.choice(authorization["type"], "simple")
	for _, rule := range r.items(authorization["acls"]) {
		for _, g := range r.strimziRule(rule, "User:"+name) {
			if access.Applies(g.Operation, g.Type) {
				f.acls = append(f.acls, g)
			} else {
				f.warnf(g.at, "%s is not applied, because a %s resource has no such operation", g.Operation, g.Type)
			}
		}
	}
	limits := map[string]field{"user": derived(n, "user", name)}
	for key, value := range r.mapping(spec["quotas"].value, "quotas", slices.Sorted(maps.Keys(strimziQuotas))...) {
		limits[strimziQuotas[key]] = value
	}
	if len(limits) > 1 {
		r.addLimit(f, n, limits)
	}
}

func (r *reader) strimziRule(n *yaml.Node, principal string) []grant {
	before := len(r.errs)
	rule := r.mapping(n, "an ACL", "type", "resource", "host", "operation", "operations")
	resource := r.mapping(rule["resource"].value, "resource", "type", "name", "patternType")
	fields := map[string]field{
		"principal": derived(n, "principal", principal), "host": rule["host"], "operations": cmp.Or(rule["operations"], rule["operation"]),
		"deny": derived(n, "deny", strconv.FormatBool(r.choice(rule["type"], "allow", "deny") == "deny")),
	}
	if rule["operation"].value != nil && rule["operations"].value != nil {
		r.failf(n, "an ACL has either operation or operations")
	}
	r.required(n, resource, "type")
	if kind := r.choice(resource["type"], "cluster", "topic", "group", "transactionalId"); kind == "cluster" {
		fields[kind] = derived(n, kind, "true")
	} else {
		fields[strings.Replace(kind, "Id", "_id", 1)] = derived(n, "name", r.required(n, resource, "name"))
		fields["prefixed"] = derived(n, "prefixed", strconv.FormatBool(r.choice(resource["patternType"], "literal", "prefix") == "prefix"))
	}
	if len(r.errs) > before {
		return nil
	}
	return r.grants(n, fields)
}

// otherFormats recognize the files of other tools, which Parse cannot read.
var otherFormats = []struct {
	tool string
	mark *regexp.Regexp
}{
	{"Terraform", regexp.MustCompile(`(?m)^(resource|provider) +"\w+".*\{`)},
	{"Jikkou", regexp.MustCompile(`(?m)^apiVersion:.*jikkou`)},
	{"JulieOps", regexp.MustCompile(`(?m)^projects:`)},
	{"topicctl", regexp.MustCompile(`(?m)^meta:`)},
	{"kafka-gitops", regexp.MustCompile(`(?m)^custom(Service|User)Acls:|^ +(produces|consumes):|^topics:\s+[\w.-]+:\s+(partitions|replication):`)},
}

// otherFormat explains an invalid file that belongs to another tool. It returns nil for any other.
func otherFormat(at place, data []byte) error {
	for _, format := range otherFormats {
		if format.mark.Match(data) {
			return at.invalid("this looks like a file for %s, which is not supported; to get an equivalent file from the cluster that it manages, "+
				"run: sluice export -b OLD_CLUSTER:9092", format.tool)
		}
	}
	return nil
}
