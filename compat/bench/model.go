package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

// modelCase runs a broker in the driver's process on a model of a cloud volume. Kafka cannot run on it.
type modelCase struct {
	name string
	load loadOptions
}

func modelCases() []experiment {
	all := []experiment{modelCase{"everyday, 100 waiting clients", manyWaiting}, modelCase{"everyday, 16 KiB batches", smallBatches}}
	for _, c := range encodedLoads() {
		all = append(all, modelCase{c.name, c.load})
	}
	return all
}

func (c modelCase) key() string { return "MODEL of 125 MB/s, 3000 IOPS and 1 ms syncs: " + c.name }
func (modelCase) size() int     { return 1 }

func (c modelCase) run(t *table, _ []*system, s settings) (err error) {
	values := map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "sluice.http.listeners": "127.0.0.1:0", "log.segment.delete.delay.ms": "200",
	}
	for setting := range strings.SplitSeq(s.with, ",") {
		if key, value, ok := strings.Cut(setting, "="); ok {
			values[key] = value
		}
	}
	static, _, err := config.NewStatic(config.Layer{Name: "model", Values: values})
	if err != nil {
		return err
	}
	model, dir := &modelFS{}, filepath.Join(s.dir, "model")
	n, err := node.Start(context.Background(), node.Options{
		Static: static, Dir: dir, Logger: slog.New(slog.DiscardHandler),
		WrapFS: func(under vfs.FS) vfs.FS { model.FS = under; return model },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Stop(context.Background()), os.RemoveAll(dir)) }()
	sys := &system{name: "model", brokers: []*broker{{address: n.Addrs()["PLAINTEXT"].String()}}, dataDirs: []string{dir}}
	var measured, whole []loadResult
	for pair := range s.pairs {
		if err := sys.withTopic(c.load.Partitions, strict.config, func(topic string) error {
			if pair == 0 && s.profiles != "" {
				stop, err := profileDriver(filepath.Join(s.profiles, fileName("model "+c.name)+".pprof"))
				if err != nil {
					return err
				}
				defer stop()
			}
			r, all, err := measureModel(sys, &model.volume, s.shorten(c.load), topic)
			measured, whole = append(measured, r), append(whole, all)
			return err
		}); err != nil {
			return err
		}
	}
	add := func(l line, results []loadResult) { t.add(c.key(), strict.name, "", l, [][]float64{l.ofEach(results)}) }
	add(rate, measured)
	add(cpuPerRecord, measured)
	if c.load.PerBatch > 0 {
		add(writesPerBatch, whole)
	} else {
		add(tail, measured)
	}
	add(writeAmplification, whole)
	return nil
}

// measureModel runs a load. The second result has the volume's writes, which include the warm-up and all writeback
// that was still due, and the records that caused them.
func measureModel(sys *system, v *volume, o loadOptions, topic string) (measured, whole loadResult, err error) {
	o.Address, o.Topic, o.PIDs = sys.addresses(), topic, strconv.Itoa(os.Getpid())
	before := v.drain()
	if measured, err = generate(o); err != nil {
		return measured, whole, err
	}
	awaitBufferedAppends()
	whole.Device = v.drain().since(before)
	err = sys.administer(func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, topic)
		ends.Each(func(end kadm.ListedOffset) { whole.Records += end.Offset })
		return errors.Join(err, ends.Error())
	})
	whole.Bytes, whole.Batches = whole.Records*int64(o.Size), whole.Records/int64(max(o.PerBatch, 1))
	return measured, whole, err
}

// profileDriver writes a CPU profile of this process until stop is called.
func profileDriver(name string) (stop func(), err error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, err
	}
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(fmt.Errorf("profile: %w", err), f.Close())
	}
	return func() { pprof.StopCPUProfile(); f.Close() }, nil
}
