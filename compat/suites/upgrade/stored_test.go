package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/txn/twophase"
)

// kind is a kind of stored state. An archive is never written again, so a kind that an archive has must not change.
// Add a kind for the new state of a release.
type kind struct {
	name        string
	since       int // n of the first release 0.n whose archives have it
	onlyCluster bool
	// write runs against the release. check changes nothing, and resume continues the work after the upgrade.
	write, check, resume func(*deployment)
}

var kinds = []kind{
	{"records, an index and a view", 1, false, writeOrders, checkOrders, resumeOrders},
	{"compaction", 1, false, writeCompacted, checkCompacted, resumeCompacted},
	{"transactions", 1, false, writeTransactions, checkTransactions, resumeTransactions},
	{"committed offsets", 1, false, writeOffsets, checkOffsets, resumeOffsets},
	{"settings", 1, false, writeSettings, checkSettings, resumeSettings},
	{"consumer and streams groups", 2, false, writeMembers, checkMembers, resumeMembers},
	{"share groups", 2, false, writeQueue, checkQueue, resumeQueue},
	{"users, tokens, ACLs and quotas", 2, false, writeAccess, checkAccess, resumeAccess},
	{"a mirror", 2, true, writeMirror, checkMirror, resumeMirror},
	{"dead letters", 3, false, writeDeadLetters, checkDeadLetters, resumeDeadLetters},
	{"schemas", 3, false, writeSchemas, checkSchemas, resumeSchemas},
	{"a bucket", firstWithBucket, false, writeBucket, checkBucket, resumeBucket},
	{"finished jobs", 5, false, writeFinishedJobs, checkFinishedJobs, resumeFinishedJobs},
	{"a blocked user", 6, false, writeBlock, checkBlock, resumeBlock},
	{"commits of listed groups", 6, false, writeListedGroups, checkListedGroups, resumeListedGroups},
	{"a compressed write-ahead log", firstWithCompressedWAL, false, createCompressible, checkCompressible, resumeCompressible},
	{"a catalog and the scrub's position", firstWithCaches, false, writeCataloged, checkCataloged, resumeCataloged},
	{"racks for leaders and replication through the bucket", firstWithZones, true, writeZoned, checkZoned, resumeZoned},
	{"a protected topic", firstWithProtection, false, writeProtected, checkProtected, resumeProtected},
	{"a restored topic, whose cleanup is suspended", firstWithTopicRestore, false, writeRestored, checkRestored, resumeRestored},
	{"dynamic settings of level 12", firstWithTopicRestore, false, writeTuning, checkTuning, resumeTuning},
	{"each node's topic defaults", firstWithTopicRestore, true, writeDefaults, checkDefaults, resumeDefaults},
	{"the addresses of peers", firstWithAddresses, true, wantAddresses, checkAddresses, wantAddresses},
	{"a stopped group whose topic has grown", firstWithPartitionCounts, false, writeGrown, checkGrown, resumeGrown},
	{"a backfill whose retention has risen", firstWithBackfills, false, writeBackfill, checkBackfill, resumeBackfill},
	{"a topic that knows all its producers", firstWithProducerOrder, true, writeOrdered, checkOrdered, resumeOrdered},
	{"the client history", lastWithoutClientHistory + 1, false, writeClientHistory, checkClientHistory, checkClientHistory},
	{"the last records", 1, false, createLast, checkLast, resumeLast},
}

func (d *deployment) admin() *kadm.Client { return kadm.NewClient(d.Connect()) }

// same fails unless two values print alike.
func (d *deployment) same(what string, got, want any) {
	d.T.Helper()
	if got, want := fmt.Sprint(got), fmt.Sprint(want); got != want {
		d.T.Fatalf("%s:\n got %.2000s\nwant %.2000s", what, got, want)
	}
}

// prints compares the whole output of a command with words that are separated by spaces.
func (d *deployment) prints(line, want string) {
	d.T.Helper()
	d.same(line, strings.Join(strings.Fields(d.Sluice(line)), " "), want)
}

// padding is large enough for two records to seal a segment, and takes no space in an archive.
var padding = strings.Repeat("x", 600_000)

// The first records of orders are deleted. Those before ordersSealed are in sealed segments.
const ordersStart, ordersSealed, ordersEnd = 5, 50, 70

// order returns the record at an offset of orders. It has the key that checkLookup expects.
func order(n int64) *kgo.Record {
	r := &kgo.Record{
		Topic: orders, Offset: n, Key: []byte(keyOf(n)), Value: fmt.Append(nil, "order ", n), Timestamp: time.Unix(1_700_000_000+n, 0),
		Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, n)}},
	}
	if n%50 == 1 {
		r.Value = []byte(padding)
	}
	return r
}

// produceOrders writes batches of ten records, with each codec in turn.
func (d *deployment) produceOrders(from, to int64) {
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for ; from < to; from += 10 {
		var batch []*kgo.Record
		for n := from; n < from+10; n++ {
			batch = append(batch, order(n))
		}
		cl := d.Connect(kgo.ProducerBatchCompression(codecs[int(from/10)%len(codecs)]))
		d.Must(cl.ProduceSync(d.T.Context(), batch...).FirstErr())
	}
}

func writeOrders(d *deployment) {
	d.Must(d.createTopic(orders, 1, "index.keys=key"))
	d.Must(d.createTopic(ordersView, -1, "view.source="+orders, "view.filter=key LIKE '%0'"))
	d.produceOrders(0, ordersEnd)
	var start kadm.Offsets
	start.AddOffset(orders, 0, ordersStart, -1)
	deleted, err := d.admin().DeleteRecords(d.T.Context(), start)
	d.Must(cmp.Or(err, deleted.Error()))
	checkOrders(d)
}

func checkOrders(d *deployment) { d.wantOrders(ordersEnd) }

func resumeOrders(d *deployment) {
	d.produceOrders(ordersEnd, ordersEnd+10)
	d.wantOrders(ordersEnd + 10)
}

func (d *deployment) wantOrders(end int64) {
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%d %s %d %s %s", r.Offset, r.Key, r.Timestamp.UnixMilli(), r.Headers, r.Value)
	}
	ctx, cancel := context.WithTimeout(d.T.Context(), site.Patience)
	defer cancel()
	cl := d.Connect(kgo.ConsumeTopics(orders))
	defer cl.Close()
	var inView []string
	for next := int64(ordersStart); next < end; {
		fetches := cl.PollFetches(ctx)
		d.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			d.same("record of "+orders, describe(r), describe(order(next)))
			if next%viewStride == 0 {
				inView = append(inView, fmt.Sprint(next, "=", keyOf(next)))
			}
			next++
		}
	}
	for at, want := range map[int64]int64{-1: end, order(33).Timestamp.UnixMilli(): 33} {
		listed, err := d.admin().ListOffsetsAfterMilli(ctx, at, orders)
		d.Must(cmp.Or(err, listed.Error()))
		d.same(fmt.Sprint("offset for the timestamp ", at), listed[orders][0].Offset, want)
	}
	d.Await(fmt.Sprintf(`\b%d=`, end-viewStride), `consume `+ordersView+` -e -f %o=%k\n`) // a view's end follows its source
	d.prints(`consume `+ordersView+` -e -f %o=%k\n`, strings.Join(inView, " "))
	(&workload{fleet: d.fleet}).checkLookup(0, ordersStart, ordersSealed-1)
}

// compact writes one record for each key, seals their segment, and waits until no key appears twice.
// The key "gone" gets a tombstone if value is "new".
func (d *deployment) compact(value string, keys ...string) {
	cl := d.Connect(kgo.DefaultProduceTopic("compacted"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, key := range keys {
		r := kgo.KeyStringRecord(key, value)
		if key == "gone" && value == "new" {
			r.Value = nil
		}
		d.Must(cl.ProduceSync(d.T.Context(), r).FirstErr())
	}
	for i := range 2 {
		d.Must(cl.ProduceSync(d.T.Context(), kgo.KeyStringRecord(fmt.Sprint("padding-", value, i), padding)).FirstErr())
	}
	d.Poll("compaction", func() bool {
		all := strings.Fields(d.Sluice(`consume compacted -e -f %k\n`))
		return len(slices.Compact(slices.Sorted(slices.Values(all)))) == len(all)
	})
}

func (d *deployment) compactedRecords() string {
	return strings.Join(strings.Fields(strings.ReplaceAll(d.Sluice(`consume compacted -e -f %o:%k=%v\n`), padding, "...")), " ")
}

func writeCompacted(d *deployment) {
	d.Must(d.createTopic("compacted", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0"))
	d.compact("old", "kept", "changed", "gone")
	d.compact("new", "changed", "gone")
}

func checkCompacted(d *deployment) {
	const want = "0:kept=old 3:padding-old0=... 4:padding-old1=... 5:changed=new 6:gone= 7:padding-new0=... 8:padding-new1=..."
	d.Eventually(func() error { // a replica that has become the leader may not have compacted yet
		if got := d.compactedRecords(); got != want {
			return fmt.Errorf("the compacted topic has %s, want %s", got, want)
		}
		return nil
	})
}

func resumeCompacted(d *deployment) {
	d.compact("next", "kept")
	d.same("the compacted topic", d.compactedRecords(), "3:padding-old0=... 4:padding-old1=... 5:changed=new 6:gone= "+
		"7:padding-new0=... 8:padding-new1=... 9:kept=next 10:padding-next0=... 11:padding-next1=...")
}

// begin opens a transaction with one record.
func (d *deployment) begin(id, value string) *kgo.Client {
	cl := d.Connect(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	d.Must(cl.BeginTransaction())
	d.Must(cl.ProduceSync(d.T.Context(), &kgo.Record{Topic: ledger, Value: []byte(value)}).FirstErr())
	return cl
}

func (d *deployment) twoPhase() *twophase.Client {
	txns, err := twophase.New(kgo.SeedBrokers(d.Seeds()...))
	d.Must(err)
	d.T.Cleanup(txns.Close)
	return txns
}

func writeTransactions(d *deployment) {
	d.Must(d.createTopic(ledger, 1))
	d.Must(d.begin("committed", "committed").EndTransaction(d.T.Context(), kgo.TryCommit))
	d.Must(d.begin("aborted", "aborted").EndTransaction(d.T.Context(), kgo.TryAbort))
	_, err := d.twoPhase().Prepare(d.T.Context(), d.begin("prepared", "prepared"))
	d.Must(err)
	d.begin("open", "open")
	d.Await("committed", "consume -e --read-committed "+ledger)
}

// prepared returns the token of the only prepared transaction.
func (d *deployment) prepared() twophase.Token {
	var all []twophase.Transaction
	txns := d.twoPhase()
	d.Eventually(func() (err error) {
		all, err = txns.List(d.T.Context(), twophase.StatePrepared)
		return err
	})
	if len(all) != 1 || all[0].ID != "prepared" {
		d.T.Fatalf("the prepared transactions are %+v", all)
	}
	return all[0].Token
}

func checkTransactions(d *deployment) {
	d.prints("consume -e --read-committed=false "+ledger, "committed aborted prepared open")
	d.prints("consume -e --read-committed "+ledger, "committed")
	d.prepared()
}

// resumeTransactions fences the open transaction, unless its timeout has aborted it.
func resumeTransactions(d *deployment) {
	d.Must(d.twoPhase().Complete(d.T.Context(), "prepared", d.prepared(), true))
	d.Must(d.begin("open", "next").EndTransaction(d.T.Context(), kgo.TryCommit))
	d.Await("next", "consume -e --read-committed "+ledger)
	d.prints("consume -e --read-committed "+ledger, "committed prepared next")
}

func (d *deployment) commit(group string) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: orders, At: 42, LeaderEpoch: -1, Metadata: "of " + group})
	adm := d.admin()
	d.Eventually(func() error { return adm.CommitAllOffsets(d.T.Context(), group, offsets) })
}

func (d *deployment) wantCommitted(group string) {
	var offsets kadm.OffsetResponses
	adm := d.admin()
	d.Eventually(func() (err error) {
		offsets, err = adm.FetchOffsets(d.T.Context(), group)
		return cmp.Or(err, offsets.Error())
	})
	var got []string
	offsets.Each(func(o kadm.OffsetResponse) {
		got = append(got, fmt.Sprint(o.Topic, "/", o.Partition, " ", o.At, " ", o.Metadata))
	})
	d.same("offsets of "+group, got, []string{orders + "/0 42 of " + group})
}

func writeOffsets(d *deployment) {
	d.commit("bookmark")
	cl := d.Connect(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(orders), kgo.DisableAutoCommit())
	defer cl.Close()
	ctx, cancel := context.WithTimeout(d.T.Context(), site.Patience)
	defer cancel()
	fetches := cl.PollRecords(ctx, 1)
	d.Must(cmp.Or(fetches.Err(), cl.CommitRecords(ctx, fetches.Records()...)))
}

func checkOffsets(d *deployment) { d.wantCommitted("bookmark") }

func resumeOffsets(d *deployment) {
	d.prints(`consume `+orders+` -g readers -n 2 -f %o\n`, fmt.Sprint(ordersStart+1, ordersStart+2))
	d.prints(`consume `+orders+` -g bookmark -n 2 -f %o\n`, "42 43")
}

// join adds a member, which never leaves, to a group of the consumer or the streams protocol.
func (d *deployment) join(protocol, member string) {
	cl := d.Connect(kgo.MaxVersions(nil))
	d.Eventually(func() error {
		found := kadm.NewClient(cl).FindGroupCoordinators(d.T.Context(), protocol)[protocol]
		if found.Err != nil {
			return found.Err
		}
		coordinator := cl.Broker(int(found.NodeID))
		if protocol == "consumer" {
			req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			req.Group, req.MemberID, req.RebalanceTimeoutMillis = protocol, member, 60_000
			req.SubscribedTopicNames, req.Topics = []string{orders}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			resp, err := req.RequestWith(d.T.Context(), coordinator)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		none := []kmsg.TaskIDs{}
		req := &kmsg.StreamsGroupHeartbeatRequest{
			Group: protocol, MemberID: member, ProcessID: &member, RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{orders}},
			}},
		}
		resp, err := req.RequestWith(d.T.Context(), coordinator)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// protocols are also the names of their groups.
var protocols = []string{"consumer", "streams"}

func writeMembers(d *deployment) {
	for _, protocol := range protocols {
		d.commit(protocol)
		d.join(protocol, "first")
	}
}

func checkMembers(d *deployment) {
	for _, protocol := range protocols {
		d.wantCommitted(protocol)
		req := kmsg.NewPtrListGroupsRequest()
		req.TypesFilter = []string{protocol}
		var got []string
		cl := d.Connect()
		d.Eventually(func() error {
			resp, err := req.RequestWith(d.T.Context(), cl)
			if err != nil {
				return err
			}
			got = nil
			for _, g := range resp.Groups {
				got = append(got, g.Group)
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		d.same("groups of the type "+protocol, got, []string{protocol})
	}
}

func resumeMembers(d *deployment) {
	for _, protocol := range protocols {
		d.join(protocol, "second")
	}
}

func createLast(d *deployment) {
	d.Must(d.createTopic("last", 1))
	d.Produce("last", 0, 1)
}

// writeLast runs just before the brokers end, so a killed broker may have these records only in its write-ahead log.
func writeLast(d *deployment) {
	if d.release >= firstWithCompressedWAL {
		d.Sluice("produce compressible", compressible)
	}
	d.Produce("last", 1, 10)
}

func checkLast(d *deployment) { d.Holds("last", 0, 10) }

func resumeLast(d *deployment) {
	d.Produce("last", 10, 20)
	d.Holds("last", 0, 20)
}
