//go:build synctests

package combination

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// loss is a way of losing history, with the documented remedy. It ends with resume.
type loss struct {
	name    string
	run     func(*lossWorld)
	applies func(*lossWorld) bool // nil means always
}

var metadataLog = partition{"__cluster_metadata", 0}

var losses = []loss{
	{"corrupt a queue", func(w *lossWorld) { w.corrupt(w.somePartitionOf(pick(w, w.queues...))) }, nil},
	{"corrupt any topic", func(w *lossWorld) { w.corrupt(partition{pick(w, w.names()[1:]...), 0}) }, nil},
	{"corrupt the share state", func(w *lossWorld) { w.corrupt(partition{"__share_group_state", 0}) }, nil},
	{"corrupt a coordinator's log", func(w *lossWorld) {
		w.corrupt(partition{pick(w, "__consumer_offsets", "__transaction_state"), 0})
	}, nil},
	{"corrupt the metadata", func(w *lossWorld) { w.corrupt(metadataLog) }, nil},
	{"lose a journal", func(w *lossWorld) { w.removeFromABroker("journal") }, nil},
	{"replace a disk", func(w *lossWorld) { w.removeFromABroker("*") }, func(w *lossWorld) bool { return len(w.Brokers) > 1 }},
	{"lose power", (*lossWorld).losePower, nil},
	{"make a small file unreadable", (*lossWorld).emptyASmallFile, nil},
	{"fill the disks", (*lossWorld).fillDisks, nil},
	{"restore", (*lossWorld).restoreFromBucket, nil},
	{"force a promotion", (*lossWorld).forcePromotion, nil},
}

// storedBatch is a record batch in a segment file.
type storedBatch struct {
	file           string
	position, size int64
	base, end      int64 // offsets
	intact         bool
}

func (w *lossWorld) batches(broker int, p partition) (batches []storedBatch) {
	for _, name := range w.Files(broker, p.String()+"/*.log") {
		data, err := os.ReadFile(name)
		if !os.IsNotExist(err) { // A running broker may have deleted it.
			w.Must(err)
		}
		for at := int64(0); at+61 <= int64(len(data)); {
			b := storedBatch{file: name, position: at, size: 12 + int64(binary.BigEndian.Uint32(data[at+8:]))}
			b.base = int64(binary.BigEndian.Uint64(data[at:]))
			b.end = b.base + int64(binary.BigEndian.Uint32(data[at+23:])) + 1
			if at += b.size; b.size < 61 || at > int64(len(data)) {
				break
			}
			b.intact = binary.BigEndian.Uint32(data[b.position+17:]) == crc32.Checksum(data[b.position+21:at], crc32.MakeTable(crc32.Castagnoli))
			batches = append(batches, b)
		}
	}
	return batches
}

// markSetUp keeps corruption away from the creation of topics, which compat/suites/operations covers with --adopt.
func (w *lossWorld) markSetUp() {
	w.setUpEnd = 0
	for _, b := range w.brokers() {
		if all := w.batches(b, metadataLog); len(all) > 0 {
			w.setUpEnd = max(w.setUpEnd, all[len(all)-1].end)
		}
	}
}

func (w *lossWorld) crash() {
	for _, b := range w.Brokers {
		b.Kill()
	}
}

// corrupt damages every replica of a partition at the same offset.
func (w *lossWorld) corrupt(p partition) {
	for _, q := range w.queues {
		if p.topic == q.name || p.topic == "dlq."+q.name || p.topic == "__share_group_state" { // the state then reaches into the damage
			w.write(q)
			w.work(q)
		}
	}
	w.lastWrites()
	w.Stop()
	kind, where := w.rng.IntN(6), pick(w, 0, w.rng.Float64(), w.rng.Float64(), 0.9)
	var candidates []storedBatch
	for _, b := range w.brokers() {
		all := slices.DeleteFunc(w.batches(b, p), func(b storedBatch) bool { return p == metadataLog && b.base < w.setUpEnd })
		if len(all) > len(candidates) {
			candidates = all
		}
	}
	for b := 1; b <= len(w.Brokers) && len(candidates) > 0; b++ {
		offset, all := candidates[int(where*float64(len(candidates)))].base, w.batches(b, p)
		switch i := slices.IndexFunc(all, func(b storedBatch) bool { return b.end > offset }); {
		case i < 0:
		case kind == 0 && p != metadataLog:
			w.log("removing %s from broker %d", p, b)
			w.Must(os.RemoveAll(w.Path(b, p.String())))
		case kind < 3:
			w.log("truncating %s on broker %d at offset %d", p, b, offset)
			w.Must(os.Truncate(all[i].file, all[i].position+all[i].size/2))
		default:
			w.log("inverting a byte of %s on broker %d at offset %d", p, b, offset)
			w.Corrupt(all[i].file, int(all[i].position+all[i].size-1))
		}
	}
	w.recoverLogs(w.brokers(), p)
	if w.Start(); p != metadataLog {
		w.resume()
		return
	}
	w.repeatSettings(func() { w.resume(); linger() })
	w.markSetUp()
}

// listedLoss is a row of sluice recover -o json.
type listedLoss struct {
	recoveryStep
	Lost []struct {
		Start int64 `json:"start_offset"`
		End   int64 `json:"end_offset"`
	}
}

func (s listedLoss) covers(at place) bool {
	lost := at.marker >= s.End
	for _, r := range s.Lost {
		lost = lost || at.offset < r.End && at.marker >= r.Start
	}
	// The coordinator may not have written the markers that no census has seen.
	return lost && at.partition.String() == s.Partition || at.marker == unsettled && s.Partition == "__transaction_state-0"
}

// recoverLogs runs sluice recover on stopped brokers. The ledger accepts the listed losses only for the doomed partitions.
func (w *lossWorld) recoverLogs(brokers []int, doomed ...partition) {
	r := w.Exec("", w.recoverCommand(brokers)...)
	var steps []listedLoss
	w.Must(errors.Join(r.Err(), json.Unmarshal([]byte(r.Stdout), &steps)))
	w.log("sluice recover on brokers %v: %+v", brokers, steps)
	for _, s := range steps {
		if w.mayHang = true; slices.ContainsFunc(doomed, func(p partition) bool { return p.String() == s.Partition }) {
			w.jobs.lose(fmt.Sprintf("recover keeps %d:%d of %s", s.Start, s.End, s.Partition), false, s.covers)
		} else if len(s.Lost) > 0 {
			w.report(violation{missing, fmt.Sprintf("in %s recover loses %v, although no record was damaged", s.Partition, s.Lost)})
		}
	}
	w.jobs.allowTrimmed(nil)
}

// removeFromABroker removes the names that match a pattern from a data directory. In a cluster the broker then rejoins,
// and its partitions without another replica need a recovery.
func (w *lossWorld) removeFromABroker(pattern string) {
	victim := w.brokers()[0]
	var alone []partition
	w.layout(w.Site).EachPartition(func(p kadm.PartitionDetail) {
		if len(w.Brokers) > 1 && slices.Equal(p.Replicas, []int32{int32(victim)}) {
			alone = append(alone, partition{p.Topic, p.Partition})
		}
	})
	w.lastWrites()
	w.Stop(victim)
	w.log("removing %s from broker %d, the only replica of %v", pattern, victim, alone)
	for _, name := range w.Files(victim, pattern) {
		w.Must(os.RemoveAll(name))
	}
	w.jobs.lose("removed "+pattern, false, func(place) bool { return false })
	w.jobs.allowTrimmed(nil)
	if w.Start(victim); len(alone) > 0 {
		w.do(fmt.Sprint("cluster wait --nodes ", len(w.Brokers)))
		if w.Stop(victim); pattern != "*" {
			alone = nil // their logs are intact
		}
		w.recoverLogs([]int{victim}, alone...)
		w.Start(victim)
	}
	w.resume()
	w.confirmSettings() // a single node suspends retention after it has lost its journal
}

// relaxedSync bounds the time for which a write to a relaxed partition stays unsynced (see the durability modes).
const relaxedSync = 6 * time.Second

// losePower cuts the power of all brokers, which must start without a recovery. Only a relaxed partition with one replica
// may lose jobs: its recent ones, from the first batch that is not intact on the disk.
func (w *lossWorld) losePower() {
	var kept map[partition]int64
	w.Eventually(func() (err error) { kept, err = w.list(w.Site, (*kadm.Client).ListEndOffsets); return err })
	time.Sleep(relaxedSync)
	relaxed := slices.DeleteFunc(slices.Clone(w.subjects), func(s *subject) bool { return tiered(s.config) })
	for _, s := range relaxed {
		if w.write(s); s.queue {
			w.work(s)
		}
	}
	w.lastWrites()
	topics := w.layout(w.Site)
	bubble.PowerOff(w.T, w.Brokers...)
	for _, s := range relaxed {
		for n, detail := range topics[s.name].Partitions {
			if len(detail.Replicas) > 1 {
				continue
			}
			p := partition{s.name, n}
			for _, b := range w.batches(int(detail.Replicas[0]), p) {
				if b.intact && b.base == kept[p] {
					kept[p] = b.end
				}
			}
			w.log("%s may lose the offsets from %d", p, kept[p])
			w.jobs.lose(fmt.Sprintf("power loss from %s@%d", p, kept[p]), false, func(at place) bool { return at.partition == p && at.marker >= kept[p] })
		}
	}
	w.Start()
	w.resume()
}

// emptyASmallFile kills a broker and starts it with an unreadable file beside its logs. The operator then puts the file
// back, unless the broker has replaced it. Nothing may be lost.
func (w *lossWorld) emptyASmallFile() {
	s := pick(w, w.subjects...)
	p := w.somePartitionOf(s)
	victim := int(pick(w, w.layout(w.Site)[p.topic].Partitions[p.number].Replicas...))
	b := w.Brokers[victim-1]
	w.insist("a write to "+s.name, w.writeJobs(s, p, 60, true))
	b.Kill()
	names := w.Files(victim, pick(w, p.String()+"/*.metadata", p.String()+"/*.metadata", p.String()+"/*[^g]", "*.[pjf][rso][oor]*"))
	name := names[int(w.rng.Float64()*float64(len(names)))]
	saved, err := os.ReadFile(name)
	w.Must(errors.Join(err, os.Truncate(name, 0)))
	event := "emptied " + strings.TrimPrefix(name, w.Path(victim)+string(filepath.Separator))
	w.jobs.lose(event, false, func(place) bool { return false })
	w.log("%s on broker %d, which starts with the error %v", event, victim, b.TryRestart())
	time.Sleep(propagation)
	if err := b.Stop(); err != nil {
		w.log("broker %d: %v", victim, err)
	}
	if info, err := os.Stat(name); err == nil && info.Size() == 0 {
		w.Must(os.WriteFile(name, saved, 0o600))
	}
	w.recoverLogs([]int{victim})
	w.Start(victim)
	w.resume()
}
