package upgrade

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// settingsFrom returns the sorted settings that have a source.
func (d *deployment) settingsFrom(source kmsg.ConfigSource, all kadm.ResourceConfigs, err error) (settings []string) {
	d.Must(err)
	d.Must(all[0].Err)
	for _, c := range all[0].Configs {
		if c.Source == source {
			settings = append(settings, c.Key+"="+c.MaybeValue())
		}
	}
	slices.Sort(settings)
	return settings
}

func writeSettings(d *deployment) {
	d.Must(d.createTopic("configured", 2, "max.message.bytes=2000000", "compression.type=gzip"))
	d.Sluice("config set topic configured max.message.bytes=3000000")
	d.Sluice("config set broker message.max.bytes=1500000")
	d.Must(d.createTopic("deleted", 1))
	d.Produce("deleted", 0, 3)
	d.Sluice("topic delete deleted --yes")
}

func checkSettings(d *deployment) {
	ctx, adm := d.T.Context(), d.admin()
	all, err := adm.DescribeTopicConfigs(ctx, "configured")
	d.same("topic settings", d.settingsFrom(kmsg.ConfigSourceDynamicTopicConfig, all, err), "[compression.type=gzip max.message.bytes=3000000]")
	all, err = adm.DescribeBrokerConfigs(ctx)
	want := []string{"message.max.bytes=1500000"}
	if d.release >= firstWithTopicRestore {
		want = append(want, tuning...)
	}
	d.same("broker settings", d.settingsFrom(kmsg.ConfigSourceDynamicDefaultBrokerConfig, all, err), want)
	topics, err := adm.ListTopics(ctx)
	d.Must(err)
	d.same("a deleted topic exists", topics.Has("deleted"), false)
	d.same("partitions", len(topics["configured"].Partitions), 2)
	d.same("replicas", len(topics["configured"].Partitions[1].Replicas), len(d.Brokers))
}

func resumeSettings(d *deployment) {
	d.Sluice("config set topic configured max.message.bytes=4000000")
	d.Await("4000000", "config get topic configured")
	d.Must(d.createTopic("deleted", 1))
	d.Produce("deleted", 5, 8)
	d.Holds("deleted", 5, 8)
}

// writeQueue has one group accept four of ten jobs, and another six. Acked retention deletes the four.
func writeQueue(d *deployment) {
	for _, group := range []string{"slow", "fast"} {
		d.Sluice("config set group " + group + " share.auto.offset.reset=earliest")
	}
	d.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=slow,fast")
	d.Produce("jobs", 0, 10)
	d.prints("consume jobs --share -g slow -n 4", "0 1 2 3")
	d.prints("consume jobs --share -g fast -n 6", "0 1 2 3 4 5")
	d.Await(`^4\n`, "consume jobs -e -q")
}

func checkQueue(d *deployment) {
	d.Holds("jobs", 4, 10)
	d.Expect(0, `share.auto.offset.reset +earliest`, "config get group fast")
}

func resumeQueue(d *deployment) {
	d.Produce("jobs", 10, 11)
	d.prints("consume jobs --share -g fast -n 5", "6 7 8 9 10")
	d.prints("consume jobs --share -g slow -n 6", "4 5 6 7 8 9")
	d.Await(`^10\n$`, "consume jobs -e -q")
}

var alice = scram.Auth{User: "alice", Pass: "secret"}

func (d *deployment) login(auth scram.Auth) *kadm.Client {
	seed := strings.TrimSuffix(d.Brokers[0].Address(), plainPort) + saslPort
	return kadm.NewClient(d.Connect(kgo.SeedBrokers(seed), kgo.SASL(auth.AsSha256Mechanism())))
}

func writeAccess(d *deployment) {
	d.Sluice("user create alice", alice.Pass)
	d.Sluice("acl create --principal alice --operation read --topic " + ledger)
	d.Sluice("quota set user=alice producer_byte_rate=1MiB")
	d.Eventually(func() error { // each broker learns of the user in its own time
		_, err := d.login(alice).CreateDelegationToken(d.T.Context(), kadm.CreateDelegationToken{})
		return err
	})
}

func checkAccess(d *deployment) {
	ctx := d.T.Context()
	tokens, err := d.login(alice).DescribeDelegationTokens(ctx)
	d.Must(err)
	d.same("delegation tokens", len(tokens), 1)
	token := scram.Auth{User: tokens[0].TokenID, Pass: base64.StdEncoding.EncodeToString(tokens[0].HMAC), IsToken: true}
	for _, auth := range []scram.Auth{alice, token} {
		topics, err := d.login(auth).ListTopics(ctx)
		d.Must(err)
		d.same("the topics that "+auth.User+" sees", topics.Names(), []string{ledger})
	}
	if _, err := d.login(scram.Auth{User: "alice", Pass: "wrong"}).ListTopics(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		d.T.Fatalf("a wrong password: %v", err)
	}
	quotas, err := d.admin().DescribeClientQuotas(ctx, false, nil)
	d.Must(err)
	d.same("quotas", quotas, "[{{user=alice} [producer_byte_rate=1048576.000000]}]")
}

func resumeAccess(d *deployment) {
	d.Sluice("acl create --principal alice --operation read --topic " + orders)
	d.Poll("the new ACL", func() bool {
		topics, err := d.login(alice).ListTopics(d.T.Context())
		return err == nil && slices.Equal(topics.Names(), []string{ledger, orders})
	})
}

func writeMirror(d *deployment) {
	d.source.Sluice("topic create mirrored -p 1")
	d.source.Produce("mirrored", 0, 10)
	d.Sluice("mirror create old --from " + d.source.Servers() + " --topics mirrored")
	d.Await(`\b9\n`, "consume mirrored -e")
}

func checkMirror(d *deployment) { d.Holds("mirrored", 0, 10) }

func resumeMirror(d *deployment) {
	d.source.Produce("mirrored", 10, 20)
	d.Await(`\b19\n`, "consume mirrored -e")
	d.Holds("mirrored", 0, 20)
}

// writeDeadLetters uses the release's own commands, because they store the queue's settings and the redrive progress.
func writeDeadLetters(d *deployment) {
	d.runWith(d.binary, "queue", "create", "failing", "-p", "1")
	d.Produce("failing", 0, 3)
	d.Sluice("consume failing --share -g failing -n 3 --ack reject")
	d.Sluice("consume dlq.failing -n 3")
	d.runWith(d.binary, "redrive", "dlq.failing", "--offset", "1", "--discard", "--yes")
}

func checkDeadLetters(d *deployment) { d.Holds("dlq.failing", 0, 3) }

func resumeDeadLetters(d *deployment) {
	d.Expect(0, `\b2 record`, "redrive dlq.failing")
	d.prints("consume failing --share -g failing -n 2", "0 2")
}

// writeFinishedJobs finishes three of five jobs in a queue that keeps them.
func writeFinishedJobs(d *deployment) {
	d.runWith(d.binary, "queue", "create", "keeping", "-p", "1", "--keep-finished", "876000h")
	d.Produce("keeping", 0, 5)
	d.prints("consume keeping --share -g keeping -n 3", "0 1 2")
}

func checkFinishedJobs(d *deployment) { d.Holds("keeping", 0, 5) }

func resumeFinishedJobs(d *deployment) {
	d.prints("consume keeping --share -g keeping -n 2", "3 4")
	d.Sluice("config set topic keeping retention.acked.delay.ms=0 --yes")
	d.Await(`^$`, "consume keeping -e -q")
}

var bob = scram.Auth{User: "bob", Pass: "secret"}

func writeBlock(d *deployment) {
	d.Sluice("user create bob", bob.Pass)
	d.Sluice("user block bob --yes")
}

func checkBlock(d *deployment) {
	if _, err := d.login(bob).ListTopics(d.T.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		d.T.Fatalf("the login of a blocked user: %v", err)
	}
}

func resumeBlock(d *deployment) {
	d.Sluice("user unblock bob")
	d.Eventually(func() error {
		_, err := d.login(bob).ListTopics(d.T.Context())
		return err
	})
}

// writeListedGroups has one consumer group commit four of ten records, and another six. Acked retention deletes the four.
func writeListedGroups(d *deployment) {
	d.Sluice("topic create events -p 1 -c retention.policy=acked -c retention.acked.groups=audit,billing")
	d.Produce("events", 0, 10)
	d.prints("consume events -g audit -o start -n 4", "0 1 2 3")
	d.prints("consume events -g billing -o start -n 6", "0 1 2 3 4 5")
	d.Await(`^4\n`, "consume events -e -q")
}

func checkListedGroups(d *deployment) { d.Holds("events", 4, 10) }

func resumeListedGroups(d *deployment) {
	d.prints("consume events -g billing -n 2", "6 7")
	d.prints("consume events -g audit -n 5", "4 5 6 7 8")
	d.Await(`^8\n`, "consume events -e -q")
}

// firstWithCompressedWAL is n of the first release 0.n that can compress its write-ahead log.
const firstWithCompressedWAL = 6

var compressible = strings.Repeat("compressible", 1000)

// createCompressible writes the first record, and writeLast the second.
func createCompressible(d *deployment) {
	d.Must(d.createTopic("compressible", 1))
	d.Sluice("produce compressible", compressible)
}

func checkCompressible(d *deployment) {
	d.prints("consume compressible -e", compressible+" "+compressible)
}

func resumeCompressible(d *deployment) {
	d.Sluice("produce compressible", "next")
	d.prints("consume compressible -e", compressible+" "+compressible+" next")
}

// invoiceSchema returns a version of a schema. Each version has one more field.
func invoiceSchema(version int) string {
	fields := `{"name":"region","type":"string"}`
	for n := 2; n <= version; n++ {
		fields += fmt.Sprintf(`,{"name":"f%d","type":"int","default":0}`, n)
	}
	return `{"type":"record","name":"Invoice","fields":[` + fields + `]}`
}

func (d *deployment) registerInvoice(version int) {
	file := filepath.Join(d.T.TempDir(), "invoice.avsc")
	d.Must(os.WriteFile(file, []byte(invoiceSchema(version)), 0o600))
	d.Await(fmt.Sprintf(`^%d\n$`, version), "schema register invoices-value -q -o name "+file) // the id
}

func writeSchemas(d *deployment) {
	d.registerInvoice(1)
	d.Sluice("topic create invoices -p 1 -c confluent.value.schema.validation=true -c index.keys=field:$.region")
	d.Sluice("topic create invoices.us -c view.source=invoices -c view.filter=field('$.region')='us'")
	d.Sluice("produce invoices --value-schema latest", `{"region":"eu"}`, `{"region":"us"}`)
	d.registerInvoice(2)
}

func checkSchemas(d *deployment) {
	registry := strings.TrimSuffix(d.Brokers[0].Address(), plainPort) + registryPort
	for version := 1; version <= 2; version++ {
		var got string
		d.Eventually(func() (err error) {
			got, err = site.Get(registry, fmt.Sprintf("/subjects/invoices-value/versions/%d/schema", version))
			return err
		})
		d.same("schema", strings.TrimSpace(got), invoiceSchema(version))
	}
	d.prints("consume invoices -e", `{"region":"eu"} {"region":"us"}`)
	d.Await("region", "consume invoices.us -e")
	d.prints("consume invoices.us -e", `{"region":"us"}`)
	d.Await(`"offset": ?1\b`, "get invoices us --by field:$.region -o json")
}

func resumeSchemas(d *deployment) {
	d.Expect(1, "INVALID_RECORD|schema", "produce invoices")
	d.registerInvoice(3)
	d.Sluice("produce invoices --value-schema 3", `{"region":"us","f2":2,"f3":3}`)
	d.Await(`"f3"`, "consume invoices.us -e")
	d.prints("consume invoices.us -e", `{"region":"us"} {"region":"us","f2":2,"f3":3}`)
}

// firstWithBucket is n of the first release 0.n with object storage.
const firstWithBucket = 3

// enforced are the settings without which a broker does not restore ACLs.
var enforced = []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}

func bucketSettings(dir string) []string {
	return []string{"sluice.remote.url=file://" + dir, "sluice.remote.owner.interval.ms=500", "sluice.remote.upload.interval.ms=1000"}
}

// writeBucket leaves ten records in the bucket alone, and a backup with a group's position.
func writeBucket(d *deployment) {
	d.Sluice("topic create tiered -p 1 -c remote.storage.enable=true -c local.retention.ms=1 -c segment.ms=1000")
	d.Produce("tiered", 0, 10)
	d.prints("consume tiered -g archivists -o start -n 3", "0 1 2")
	d.Await(`tiered +0 +\d +10 +10 `, "remote status")
	// Release 0.3 plans a restore only on an empty broker, which does not own the bucket and so writes nothing to it.
	empty := site.New(d.T, 1, cluster.Options{Binary: d.binary, Overrides: slices.Concat(commonSettings, bucketSettings(d.bucket), enforced)})
	empty.Start()
	empty.AwaitBackup(func(restore.Partition) error { return nil })
	empty.Stop()
}

func checkBucket(d *deployment) {
	d.Holds("tiered", 0, 10)
	d.Await("checked 1 object", "remote verify tiered")
}

func resumeBucket(d *deployment) {
	d.Produce("tiered", 10, 20)
	d.Await(`tiered +0 +\d +20 +20 `, "remote status")
	d.Holds("tiered", 0, 20)
}

// restoreBackup restores a new broker from nothing but an archive's bucket.
func restoreBackup(t *testing.T, bucket string) {
	s := site.Start(t, 1, slices.Concat(commonSettings, bucketSettings(bucket), enforced)...)
	d := &deployment{fleet: &fleet{s}}
	d.Sluice("cluster restore --yes")
	d.Holds("tiered", 0, 10)
	d.prints("consume tiered -g archivists -n 2", "3 4")
	all, err := d.admin().DescribeTopicConfigs(t.Context(), "configured")
	d.same("topic settings", d.settingsFrom(kmsg.ConfigSourceDynamicTopicConfig, all, err), "[compression.type=gzip max.message.bytes=3000000]")
	d.Produce("tiered", 10, 20)
	d.Holds("tiered", 0, 20)
}
