package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	modelIOPS         = 3000
	modelLatency      = time.Millisecond
	modelRequestBytes = 256 << 10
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

func (c modelCase) key() string { return "MODEL of 3000 IOPS and 1 ms syncs: " + c.name }
func (modelCase) size() int     { return 1 }

func (c modelCase) run(t *table, _ []*system, s settings) (err error) {
	static, _, err := config.NewStatic(config.Layer{Name: "model", Values: map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "sluice.http.listeners": "127.0.0.1:0",
	}})
	if err != nil {
		return err
	}
	model := &modelFS{dirty: map[string]int{}}
	n, err := node.Start(context.Background(), node.Options{
		Static: static, Dir: filepath.Join(s.dir, "model"), Logger: slog.New(slog.DiscardHandler),
		WrapFS: func(under vfs.FS) vfs.FS { model.FS = under; return model },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Stop(context.Background())) }()
	sys := &system{name: "model", brokers: []*broker{{address: n.Addrs()["PLAINTEXT"].String()}}}
	var results []loadResult
	for range s.pairs {
		if err := sys.withTopic(c.load.Partitions, strict.config, func(topic string) error {
			o := s.shorten(c.load)
			o.Address, o.Topic, o.PIDs = sys.addresses(), topic, strconv.Itoa(os.Getpid())
			before := model.requests.Load()
			r, err := generate(o)
			r.Device.Requests = model.requests.Load() - before
			results = append(results, r)
			return err
		}); err != nil {
			return err
		}
	}
	lines := []line{rate, cpuPerRecord, tail}
	if c.load.PerBatch > 0 {
		lines[2] = writesPerSentBatch
	}
	for _, l := range lines {
		t.add(c.key(), strict.name, "", l, [][]float64{l.ofEach(results)})
	}
	return nil
}

// writesPerSentBatch includes the warm-up, because the driver counts the model's requests around the whole load.
var writesPerSentBatch = line{what: writesPerBatch.what, format: writesPerBatch.format, less: true,
	of: func(r loadResult) float64 { return float64(r.Device.Requests) / float64(r.SentBatches) }}

// modelFS replaces syncs with the time that they would take on a volume with one queue and limited IOPS. Flushing a
// file costs one request per modelRequestBytes. The model omits bandwidth limits and the file system's own journal.
type modelFS struct {
	vfs.FS
	mu    sync.Mutex
	dirty map[string]int // unflushed bytes by file name
	idle  time.Time      // when the queue will be empty

	requests atomic.Int64
}

// flush queues the writes of a file, or of all files if name is empty, and returns the time until they complete.
func (m *modelFS) flush(name string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); m.idle.Before(now) {
		m.idle = now
	}
	queue := func(name string) {
		requests := (m.dirty[name] + modelRequestBytes - 1) / modelRequestBytes
		m.requests.Add(int64(requests))
		m.idle = m.idle.Add(time.Duration(requests) * time.Second / modelIOPS)
		delete(m.dirty, name)
	}
	if queue(name); name == "" {
		for name := range m.dirty {
			queue(name)
		}
	}
	return time.Until(m.idle)
}

// sync blocks its thread, as fdatasync does. Go's timers are too coarse for a millisecond.
func (m *modelFS) sync(name string) error {
	left := unix.NsecToTimespec(int64(max(m.flush(name), modelLatency)))
	for {
		if err := unix.Nanosleep(&left, &left); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func (m *modelFS) markDirty(name string, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dirty[name] += bytes
}

func (m *modelFS) SyncFS(string) error { return m.sync("") }

func (m *modelFS) SyncDir(dir string) error {
	m.markDirty(dir, 1)
	return m.sync(dir)
}

func (m *modelFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := m.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return modelFile{f, m}, nil
}

type modelFile struct {
	vfs.File
	model *modelFS
}

func (f modelFile) WriteAt(p []byte, off int64) (int, error) {
	f.model.markDirty(f.Name(), len(p))
	return f.File.WriteAt(p, off)
}

func (f modelFile) Reserve(off, n int64) error { return vfs.Reserve(f.File, off, n) }

func (f modelFile) Sync() error { return f.model.sync(f.Name()) }

func (f modelFile) StartWriteback(int64, int64) error {
	f.model.flush(f.Name())
	return nil
}
