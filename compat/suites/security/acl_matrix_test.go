package security

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

var recordACLs = flag.Bool("record-acls", false, "record the ACL matrix from Apache Kafka")

const (
	matrixFile    = "testdata/acl_matrix.golden"
	matrixLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	matrixHeader  = `# Responses of Apache Kafka 4.4.0 with StandardAuthorizer. Written by TestACLMatrix with -record-acls.
# Each block has a probe and its versions, one letter for each user, and the response that each letter stands for.
# Users: `
)

// matrixResources has, for each resource type, the names of the literal ACLs and the name of the prefixed one.
var matrixResources = []struct {
	kind                      acl.ResourceType
	literal, prefix, wildcard string
}{
	{acl.TypeTopic, "t.a t.none t.bad! t.doomed", "t.", "*"},
	{acl.TypeGroup, "g.a g.none g.consumer g.share g.idle g.streams", "g.", "*"},
	{acl.TypeTransactionalID, "x.a", "x.", "*"},
	{acl.TypeUser, "User:owner", "User:o", "*"},
	{acl.TypeDelegationToken, "token", "token", "*"},
	{acl.TypeCluster, "kafka-cluster", "kafka-cluster", "kafka-cluster"},
}

// matrixUsers returns a user for each resource type, operation and kind of rule. To isolate that rule, the user may do
// everything on the other resource types. The cluster is the exception, because its ACLs can replace the others.
func matrixUsers() (users []string, bindings []acl.Binding) {
	grant := func(kind acl.ResourceType, names string, op acl.Operation, pattern acl.Pattern, permission acl.Permission) {
		for _, name := range list(names) {
			b := allowACL(users[len(users)-1], op, acl.Resource{Type: kind, Name: name})
			b.Pattern, b.Permission = pattern, permission
			bindings = append(bindings, b)
		}
	}
	for _, r := range matrixResources {
		addUser := func(rule string) {
			users = append(users, r.kind.String()+rule)
			for _, other := range matrixResources {
				if other != r && other.kind != acl.TypeCluster && r.kind != acl.TypeCluster {
					grant(other.kind, "*", acl.All, acl.Literal, acl.Allow)
				}
			}
		}
		addUser("NoRule")
		for _, op := range r.kind.Operations() {
			addUser(op.String() + "Allow")
			grant(r.kind, r.literal, op, acl.Literal, acl.Allow)
			addUser(op.String() + "Deny")
			grant(r.kind, r.wildcard, acl.All, acl.Literal, acl.Allow)
			grant(r.kind, r.literal, op, acl.Literal, acl.Deny)
			addUser(op.String() + "Prefix")
			grant(r.kind, r.prefix, op, acl.Prefixed, acl.Allow)
			if r.wildcard == "*" {
				addUser(op.String() + "Wildcard")
				grant(r.kind, "*", op, acl.Literal, acl.Allow)
			}
		}
	}
	return users, bindings
}

// aclMatrix is a broker with the resources that the probes name, and a connection for each user.
type aclMatrix struct {
	ids   topicIDs
	admin *aclConn
	users []string
	conns []*aclConn
	// newestOnly probes only the newest version of each API, except those whose probes change the records of a share group.
	newestOnly bool
}

// create creates a topic unless it exists.
func (ids topicIDs) create(admin *aclConn, name string, configs ...kmsg.CreateTopicsRequestTopicConfig) {
	req := ids.request(kmsg.CreateTopics, 7, values{"topics": list(name), "NumPartitions": 1, "ReplicationFactor": -1, "Configs": configs})
	if created := admin.call(req).(*kmsg.CreateTopicsResponse).Topics[0]; created.ErrorCode == 0 {
		ids[name] = created.TopicID
	}
}

func (m *aclMatrix) createResources() {
	do := func(key kmsg.Key, version int16, set values) kmsg.Response {
		return m.admin.succeed(m.ids.request(key, version, set))
	}
	topics := list("t.a t.b u")
	for _, name := range topics {
		m.ids.create(m.admin, name)
	}
	do(kmsg.ListOffsets, 1, values{"topics": topics})
	for kind := range 3 {
		do(kmsg.FindCoordinator, 6, values{"CoordinatorType": kind, "CoordinatorKeys": list("g:" + shareMember + ":0")})
	}
	do(kmsg.OffsetCommit, 8, values{"topics": topics})
	do(kmsg.OffsetCommit, 8, values{"topics": topics, "Group": "h"})
	for _, id := range list("x.a y") {
		p := do(kmsg.InitProducerID, 4, values{"TransactionalID": id, "TransactionTimeoutMillis": 900_000}).(*kmsg.InitProducerIDResponse)
		do(kmsg.AddPartitionsToTxn, 3, values{"TransactionalID": id, "topics": topics, "ProducerID": p.ProducerID, "ProducerEpoch": p.ProducerEpoch})
	}
	do(kmsg.CreateDelegationToken, 3, values{"OwnerPrincipalType": "User", "OwnerPrincipalName": "owner", "Renewers": nil})

	assigned := func(summary string) bool { return strings.Contains(summary, "t.a") }
	do(kmsg.ConsumerGroupHeartbeat, 1, values{"Group": "g.consumer", "MemberID": shareMember, "RebalanceTimeoutMillis": 900_000,
		"topics": list("t.a"), "Topics": []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	m.admin.until(m.ids.request(kmsg.ConsumerGroupDescribe, 1, values{"groups": list("g.consumer")}), assigned)
	m.admin.until(m.ids.request(kmsg.ShareGroupDescribe, 1, values{"groups": list("g.share")}), func(summary string) bool {
		do(kmsg.ShareGroupHeartbeat, 1, values{"MemberID": shareMember, "topics": list("t.a u")})
		return assigned(summary)
	})
	do(kmsg.ShareFetch, 1, values{"MemberID": shareMember, "topics": list("t.a u"), "MaxWaitMillis": 200})
	do(kmsg.AlterShareGroupOffsets, 0, values{"GroupID": "g.idle", "topics": list("t.a")})
	do(kmsg.StreamsGroupHeartbeat, 0, streamsJoin("g.streams", topology("t.a")))
}

func streamsJoin(group string, topology kmsg.StreamsGroupHeartbeatRequestTopology) values {
	none := []kmsg.TaskIDs{}
	return values{"Group": group, "MemberID": shareMember, "RebalanceTimeoutMillis": 900_000, "Topology": topology, "ProcessID": "p",
		"ActiveTasks": none, "StandbyTasks": none, "WarmupTasks": none, "ClientTags": nil, "TaskOffsets": nil, "TaskEndOffsets": nil}
}

func startKafkaWithACLs(t *testing.T, settings []string) string {
	free := ports.Free(t, 2)
	for free[1] != free[0]+1 { // the controller listens on the next port
		free = ports.Free(t, 2)
	}
	tool, dir, port := filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"), t.TempDir(), strconv.Itoa(free[0])
	t.Cleanup(func() { _ = exec.Command(tool, "stop", dir, "-9").Run() })
	args := slices.Concat([]string{"start", dir, port}, settings, []string{
		"super.users=User:admin;User:ANONYMOUS", "sasl.mechanism.inter.broker.protocol=PLAIN", // the controller listener has no SASL
	})
	if out, err := exec.Command(tool, args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// newACLMatrix gives the users their ACLs directly, or with an issuer through the groups of its tokens.
func newACLMatrix(t *testing.T, issuer *site.Issuer) *aclMatrix {
	users, bindings := matrixUsers()
	settings := append(aclSettings(users...), "node.id=1", "delegation.token.secret.key=matrix")
	for _, kind := range list("consumer share streams") {
		settings = append(settings, "group."+kind+".session.timeout.ms=900000", "group."+kind+".max.session.timeout.ms=900000")
	}
	if issuer != nil {
		settings, bindings = append(settings, memberSettings(issuer)...), forGroups(bindings)
	}
	var address string
	if *recordACLs {
		address = startKafkaWithACLs(t, settings)
	} else {
		address = cluster.Start(t, cluster.Options{Overrides: settings}).Address()
	}
	m := &aclMatrix{ids: topicIDs{}, admin: dialAs(t, address, "admin"), users: append(users, "admin"), newestOnly: issuer != nil}
	m.admin.createACLs(bindings...)
	m.createResources()
	for _, user := range m.users {
		if issuer == nil {
			m.conns = append(m.conns, dialAs(t, address, user))
		} else {
			m.conns = append(m.conns, dialWithToken(t, address, issuer.Token(user, "everyone", "of-"+user)))
		}
	}
	return m
}

// run sends a probe as each user and returns the summaries of the responses.
func (m *aclMatrix) run(p aclProbe, version int16) (row []string) {
	req := m.ids.request(p.key, version, p.set)
	sequential := p.before != nil || slices.Contains([]kmsg.Key{kmsg.ShareFetch, kmsg.AlterShareGroupOffsets, kmsg.TxnOffsetCommit}, p.key)
	if !sequential {
		for _, c := range m.conns {
			c.send(req)
		}
	}
	for n, c := range m.conns {
		if p.before != nil {
			p.before(m, c)
		}
		if sequential {
			c.send(m.ids.request(p.key, version, p.set))
		}
		summary := m.ids.summarize(reflect.ValueOf(c.receive(req)).Elem())
		row = append(row, "{"+strings.ReplaceAll(summary, m.users[n], "USER")+"}")
	}
	return row
}

func encodeRow(row []string) string {
	var distinct []string
	var letters, legend strings.Builder
	for _, summary := range row {
		if !slices.Contains(distinct, summary) {
			fmt.Fprintf(&legend, "\n%c %s", matrixLetters[len(distinct)], summary)
			distinct = append(distinct, summary)
		}
		letters.WriteByte(matrixLetters[slices.Index(distinct, summary)])
	}
	return letters.String() + legend.String()
}

// readMatrix returns the recorded rows by probe and version. Kafka 4 cannot respond to the versions that it removed,
// so they get the row of the oldest recorded version.
func readMatrix(t *testing.T) map[string][]string {
	text, err := os.ReadFile(matrixFile)
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string][]string{}
	for _, block := range strings.Split(string(text), "\n\n")[1:] {
		lines := strings.Split(block, "\n")
		var row []string
		for _, letter := range lines[1] {
			row = append(row, lines[2+strings.IndexRune(matrixLetters, letter)][2:])
		}
		title := list(lines[0])
		if rows[title[0]+" v0"] == nil {
			oldest, err := strconv.Atoi(strings.TrimPrefix(title[1], "v"))
			failOn(t, err)
			for removed := range oldest {
				rows[fmt.Sprint(title[0], " v", removed)] = row
			}
		}
		for _, version := range title[1:] {
			rows[title[0]+" "+version] = row
		}
	}
	return rows
}

// each runs every probe in every version that the broker supports.
func (m *aclMatrix) each(t *testing.T, visit func(name, version string, row []string)) {
	probes := slices.Concat(topicProbes, groupProbes, transactionProbes, clusterProbes, configProbes(), deletionProbes)
	apis := m.admin.call(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys
	// Kafka has no FindRecords or Mirrors, and supports telemetry only with a plug-in.
	probed := []kmsg.Key{kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Key(ask.Key), kmsg.Key(mirrors.Key), kmsg.Key(restore.Key), kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry}
	for _, p := range probes {
		probed = append(probed, p.key)
		for _, api := range apis {
			for v := max(api.MinVersion, p.since); api.ApiKey == p.key.Int16() && v <= api.MaxVersion; v++ {
				if m.newestOnly && !slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.ShareFetch, kmsg.ShareAcknowledge}, p.key) {
					v = api.MaxVersion
				}
				visit(strings.TrimSuffix(p.key.Name()+"/"+p.variant, "/"), fmt.Sprint("v", v), m.run(p, v))
			}
		}
	}
	probed = append(probed, kmsg.Key(remotestorage.Key)) // not Kafka's either; compat/suites/tiering checks its ACLs
	for _, api := range apis {
		if !*recordACLs && !slices.Contains(probed, kmsg.Key(api.ApiKey)) {
			t.Errorf("%s has no probe", kmsg.NameForKey(api.ApiKey))
		}
	}
}

func (m *aclMatrix) record(t *testing.T) {
	text := matrixHeader + strings.Join(m.users, " ")
	var lastName, lastRow string
	m.each(t, func(name, version string, row []string) {
		if encoded := "\n" + encodeRow(row); name != lastName || encoded != lastRow {
			text += lastRow + "\n\n" + name
			lastName, lastRow = name, encoded
		}
		text += " " + version
	})
	if err := os.WriteFile(matrixFile, []byte(text+lastRow+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestACLMatrix sends every version of every API as users with each kind of ACL, and compares the responses with
// those recorded from Kafka.
func TestACLMatrix(t *testing.T) {
	if *recordACLs {
		newACLMatrix(t, nil).record(t)
		return
	}
	bubble.Test(t, func(t *testing.T) { newACLMatrix(t, nil).compare(t) })
}

func (m *aclMatrix) compare(t *testing.T) {
	recorded, reported, compared := readMatrix(t), map[string]int{}, 0
	m.each(t, func(name, version string, row []string) {
		want := recorded[name+" "+version]
		if len(want) != len(row) {
			t.Errorf("%s %s is not recorded for these users", name, version)
			return
		}
		for n, got := range row {
			if compared++; got != want[n] && reported[name] < 3 && reported[name+got] == 0 {
				t.Errorf("%s %s as %s:\n   got %s\n Kafka %s", name, version, m.users[n], got, want[n])
				reported[name]++
				reported[name+got]++
			}
		}
	})
	t.Logf("compared %d responses", compared)
}
