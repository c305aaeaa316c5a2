package cli

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/log/vfs"
)

const displacedText = "is no longer the directory that this process opened"

// displacement is a way in which a path comes to lead elsewhere. Before arrange and after restore, the directories are at own
// and other, and nothing is at the path.
type displacement struct {
	name                       string
	arrange, displace, restore func(path, own, other string) error
}

func moveIn(path, own, _ string) error { return os.Rename(own, path) }

var renames = []displacement{{
	name:     "renamed",
	arrange:  moveIn,
	displace: func(path, own, _ string) error { return os.Rename(path, own) },
	restore: func(path, _, _ string) error {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s was created again", path)
		}
		return nil
	},
}, {
	name:     "replaced",
	arrange:  moveIn,
	displace: func(path, own, other string) error { return errors.Join(os.Rename(path, own), os.Rename(other, path)) },
	restore:  func(path, _, other string) error { return os.Rename(path, other) },
}}

// stage is a broker's directories, and the image of them that a crash has left.
type stage struct {
	*fixture
	dirs   []string // the data directory, and sluice.wal.dir if it is set
	target string   // the one that is displaced
	stored []string // the records of the image
}

func (s *stage) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

// newStage creates an image whose newest records need the write-ahead log.
func newStage(t *testing.T, target string, names ...string) *stage {
	s := &stage{fixture: offline(t)}
	s.target = filepath.Join(s.dir, target)
	for _, name := range names {
		s.dirs = append(s.dirs, filepath.Join(s.dir, name))
	}

	var crashed atomic.Bool
	r := s.launch(func(vfs.Op, string) error {
		if crashed.Load() {
			return errors.New("crashed")
		}
		return nil
	}, s.serveArgs()...)
	s.stored = s.produce(r, "stored", 20)
	crashed.Store(true)
	if r.stop() == 0 || len(s.stored) != 20 {
		t.Fatalf("%d records, and no crash:\n%s", len(s.stored), r.errOut.String())
	}
	for _, dir := range s.dirs {
		s.must(os.Rename(dir, dir+".image"))
	}
	return s
}

func (s *stage) serveArgs() []string {
	args := []string{"serve", "--data", s.dirs[0], "--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "sluice.http.listeners="}
	for _, walDir := range s.dirs[1:] {
		args = append(args, "--override", "sluice.wal.dir="+walDir)
	}
	return args
}

// hookedFS calls a hook from the moment when the command has chosen the target directory.
type hookedFS struct {
	*vfs.ErrFS
	lock  string
	armed *atomic.Bool
}

func (h hookedFS) Lock(name string) (io.Closer, error) {
	lock, err := h.ErrFS.Lock(name)
	if name == h.lock {
		h.armed.Store(true)
	}
	return lock, err
}

// launch runs a command that calls hook before each use of a file.
func (s *stage) launch(hook func(vfs.Op, string) error, args ...string) *running {
	wrap := func(under vfs.FS) vfs.FS {
		h := hookedFS{ErrFS: vfs.Inject(vfs.Unsynced(under)), lock: filepath.Join(s.target, lockName), armed: new(atomic.Bool)}
		h.Hook(func(op vfs.Op, name string) error {
			if s.target == s.dirs[0] && op != vfs.OpMkdir { // A broker first creates its data directory, and then opens it.
				h.armed.Store(true)
			}
			if !h.armed.Load() {
				return nil
			}
			return hook(op, name)
		})
		return h
	}

	ctx, cancel := context.WithCancel(s.t.Context())
	r := &running{t: s.t, cancel: cancel, done: make(chan int, 1)}
	go func() {
		r.done <- Surroundings{WrapFS: wrap, Hangups: make(chan os.Signal)}.Run(ctx, args, s.env, strings.NewReader(""), &r.out, &r.errOut)
	}()
	s.t.Cleanup(func() { r.stop() })
	return r
}

func noHook(vfs.Op, string) error { return nil }

// address returns "" if the broker ends before it is ready.
func (s *stage) address(r *running) string {
	r.await("end of the start", func(_, errOut string) bool { return len(r.done) > 0 || strings.Contains(errOut, `"msg":"ready"`) })
	if !strings.Contains(r.errOut.String(), `"msg":"ready"`) {
		return ""
	}
	return readyLine(s.t, r)["listeners"].([]any)[0].(map[string]any)["bound"].(string)
}

// produce returns the records that the broker has acknowledged before it ended.
func (s *stage) produce(r *running, prefix string, n int) (acknowledged []string) {
	addr := s.address(r)
	if addr == "" {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	s.must(err)
	defer client.Close()

	for i := range n {
		value, result := fmt.Sprint(prefix, i), make(chan error, 1)
		client.Produce(s.t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}, func(_ *kgo.Record, err error) { result <- err })
		r.await("response", func(string, string) bool { return len(result) > 0 || len(r.done) > 0 })
		if len(result) == 0 || <-result != nil {
			break
		}
		acknowledged = append(acknowledged, value)
	}
	return acknowledged
}

// holds starts a broker on the directories, and checks that its log begins with the given records.
func (s *stage) holds(which string, want []string) {
	r := s.launch(noHook, s.serveArgs()...)
	addr := s.address(r)
	if addr == "" {
		s.t.Fatalf("no broker starts on %s:\n%s", which, r.errOut.String())
	}
	if len(want) > 0 {
		got := strings.Fields(s.ok("", "consume", "t", "-e", "-b", addr))
		if !slices.Equal(got[:min(len(got), len(want))], want) {
			s.t.Fatalf("%s has %v, want %v", which, got, want)
		}
	}
	if r.stop() != 0 {
		s.t.Fatalf("the stop on %s failed:\n%s", which, r.errOut.String())
	}
}

// reset makes the directories empty, or copies of the image.
func (s *stage) reset(empty bool) {
	for _, dir := range s.dirs {
		s.must(os.RemoveAll(dir), os.Mkdir(dir, 0o750))
		if !empty {
			s.must(os.CopyFS(dir, os.DirFS(dir+".image")))
		}
	}
}

// describe lists each entry of a tree with its modification time and its content.
func (s *stage) describe(dir string) map[string]string {
	tree := make(map[string]string)
	s.must(filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		content, _ := os.ReadFile(name) // A directory has none.
		info, err := e.Info()
		if err == nil {
			tree[name] = fmt.Sprint(info.ModTime(), sha256.Sum256(content))
		}
		return err
	}))
	return tree
}

// displace runs a command whose target is displaced before its given use of a file, if it gets that far. It returns the number
// of uses. Afterwards the command's own directory is back at the path, and a copy of the image that it must not have changed
// is at the path with ".other".
func (s *stage) displace(d displacement, step int64, run func(hook func(vfs.Op, string) error)) (steps int64) {
	own, other := s.target+".own", s.target+".other"
	s.must(os.RemoveAll(other), os.CopyFS(other, os.DirFS(s.target+".image")), os.Rename(s.target, own))
	before := s.describe(other)
	s.must(d.arrange(s.target, own, other))

	var count atomic.Int64
	displace := sync.OnceValue(func() error { return d.displace(s.target, own, other) })
	run(func(vfs.Op, string) error {
		if count.Add(1) >= step {
			return displace()
		}
		return nil
	})

	s.must(displace(), d.restore(s.target, own, other), os.Rename(own, s.target))
	after := s.describe(other)
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))) {
		if before[name] != after[name] {
			s.t.Fatalf("%s at step %d: %s was created, changed or removed", d.name, step, name)
		}
	}
	return count.Load()
}

// atSteps calls try without a displacement, which counts the steps, and then with one in each of n equal parts of them.
func atSteps(t *testing.T, n int64, try func(step int64) (steps int64)) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random, steps := rand.New(rand.NewPCG(seed, 0)), try(1<<62)
	for part := range n {
		try(1 + (part*steps+random.Int64N(steps))/n)
	}
}

func testDisplacedBroker(t *testing.T, ways []displacement) {
	for name, layout := range map[string][]string{
		"one directory": {"data", "data"}, "data of two": {"data", "data", "log"}, "log of two": {"log", "data", "log"},
	} {
		for _, d := range ways {
			t.Run(name+"/"+d.name, func(t *testing.T) {
				t.Parallel()
				s := newStage(t, layout[0], layout[1:]...)
				atSteps(t, 2, func(step int64) int64 { return s.displaceBroker(d, step, true) })
				atSteps(t, 3, func(step int64) int64 { return s.displaceBroker(d, step, false) })
			})
		}
	}
}

// displaceBroker follows a broker from its start to its stop. One that starts empty has missed its volumes.
func (s *stage) displaceBroker(d displacement, step int64, empty bool) (steps int64) {
	var own []string
	if !empty {
		own = slices.Clone(s.stored)
	}
	s.reset(empty)

	var r *running
	steps = s.displace(d, step, func(hook func(vfs.Op, string) error) {
		r = s.launch(hook, s.serveArgs()...)
		own = append(own, s.produce(r, "new", 10)...)
		r.stop()
	})
	code, said := r.wait(), r.errOut.String()
	noticed := code == exitFailed && strings.Contains(said, displacedText)
	if mustNotice := steps >= step && s.target == s.dirs[0]; !noticed && (mustNotice || code != 0) {
		s.t.Fatalf("%s at step %d of %d: exit %d\n%s", d.name, step, steps, code, said)
	}

	s.holds(fmt.Sprint("the broker's own directory after step ", step), own)
	s.reset(false)
	s.must(os.RemoveAll(s.target), os.Rename(s.target+".other", s.target))
	s.holds(fmt.Sprint("the other directory after step ", step), s.stored)
	return steps
}

func testDisplacedCommands(t *testing.T, ways []displacement) {
	crashed := func(target string) func(*testing.T) *stage {
		return func(t *testing.T) *stage { return newStage(t, target, "data", "log") }
	}
	for name, c := range map[string]struct {
		stage func(*testing.T) *stage
		line  string
		code  int // without a displacement
	}{
		"recover":            {stage: crashed("data"), line: "recover DIR --restored --yes"},
		"recover by its log": {stage: crashed("log"), line: "recover DIR --restored --yes"},
		"survive":            {stage: crashed("data"), line: "log survive DIR/t-0 --yes", code: exitFailed}, // after the replay
		"reset-wal": {line: "log reset-wal DIR --yes", stage: func(t *testing.T) *stage {
			s := crashed("data")(t)
			s.dirs = s.dirs[:1]
			return s
		}},
		"import": {line: "log import DIR --yes", stage: func(t *testing.T) *stage {
			f, data := kafkaDirectory(t)
			s := &stage{fixture: f, dirs: []string{data}, target: data}
			s.must(os.Rename(data, data+".image"))
			return s
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := c.stage(t)
			for _, d := range ways {
				atSteps(t, 6, func(step int64) int64 {
					s.reset(false)
					var r *running
					steps := s.displace(d, step, func(hook func(vfs.Op, string) error) {
						r = s.launch(hook, strings.Fields(strings.ReplaceAll(c.line, "DIR", s.dirs[0]))...)
						r.wait()
					})

					code, said := r.wait(), r.errOut.String()
					mustNotice := steps >= step && s.target == s.dirs[0] && c.code == 0
					if noticed := code == exitFailed && strings.Contains(said, displacedText); !noticed && (mustNotice || code != c.code) {
						t.Fatalf("%s at step %d of %d: exit %d\n%s", d.name, step, steps, code, said)
					}
					return steps
				})
			}
		})
	}
}

// testIdleBroker has no write that could notice the change.
func testIdleBroker(t *testing.T, ways []displacement) {
	for _, target := range []string{"data", "log"} {
		for _, d := range ways {
			t.Run(target+"/"+d.name, func(t *testing.T) {
				t.Parallel()
				s := newStage(t, target, "data", "log")
				s.reset(false)
				own, other := s.target+".own", s.target+".other"
				s.must(os.CopyFS(other, os.DirFS(s.target)), os.Rename(s.target, own), d.arrange(s.target, own, other))
				r := s.launch(noHook, s.serveArgs()...)
				acknowledged := s.produce(r, "new", 20)

				s.must(d.displace(s.target, own, other))
				code := r.wait()
				s.must(d.restore(s.target, own, other), os.Rename(own, s.target))
				if code != exitFailed || !strings.Contains(r.errOut.String(), s.target+" "+displacedText) {
					t.Fatalf("exit %d\n%s", code, r.errOut.String())
				}

				if target == "log" { // The data directory must be complete.
					s.must(os.RemoveAll(s.target))
					if said := s.run("", "log", "reset-wal", s.dirs[0], "--yes").errOut; !strings.Contains(said, "no record is lost") {
						t.Fatal(said)
					}
				}
				s.holds("the broker's own directory", slices.Concat(s.stored, acknowledged))
			})
		}
	}
}

func testDisplacements(t *testing.T, ways []displacement) {
	t.Run("broker", func(t *testing.T) { testDisplacedBroker(t, ways) })
	t.Run("idle", func(t *testing.T) { testIdleBroker(t, ways) })
	t.Run("commands", func(t *testing.T) { testDisplacedCommands(t, ways) })
}

func TestRenamedDirectories(t *testing.T) { testDisplacements(t, renames) }

// The log's directory has no copy elsewhere, so a stop without a further write would lose records.
func TestDeletedWALDirIsBypassed(t *testing.T) {
	s := newStage(t, "log", "data", "log")
	s.reset(false)
	r := s.launch(noHook, s.serveArgs()...)
	acknowledged := s.produce(r, "before", 20)
	s.must(os.RemoveAll(s.target))
	r.await("bypass", func(_, errOut string) bool { return strings.Contains(errOut, "were removed or replaced") })
	after := s.produce(r, "after", 5)
	r.stop()

	s.ok("", "log", "reset-wal", s.dirs[0], "--yes")
	s.holds("the data directory", slices.Concat(s.stored, acknowledged, after))
}
