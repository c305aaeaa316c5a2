package cli

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/log/vfs"
)

// withOwnMounts runs a test again in a process that has a mount namespace of its own.
func withOwnMounts(t *testing.T, body func(t *testing.T)) {
	const inside = "SLUICE_TEST_OWN_MOUNTS"
	if os.Getenv(inside) != "" {
		body(t)
		return
	}

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // Go also makes all mounts private.
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		isolate.SkipUnlessRequired(t, "a mount namespace needs root")
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func bindMount(source, point string) error {
	return syscall.Mount(source, point, "", syscall.MS_BIND, "")
}
func unmount(point string) error { return syscall.Unmount(point, syscall.MNT_DETACH) }

func TestMountedDirectories(t *testing.T) {
	withOwnMounts(t, func(t *testing.T) {
		testDisplacements(t, []displacement{{
			name:     "mounted over",
			arrange:  moveIn,
			displace: func(path, _, other string) error { return bindMount(other, path) },
			restore:  func(path, own, _ string) error { return errors.Join(unmount(path), os.Rename(path, own)) },
		}, {
			name:     "unmounted",
			arrange:  func(path, own, other string) error { return errors.Join(os.Rename(other, path), bindMount(own, path)) },
			displace: func(path, _, _ string) error { return unmount(path) },
			restore:  func(path, _, other string) error { return os.Rename(path, other) },
		}})
	})
}

func TestStartWaitsForListedMounts(t *testing.T) {
	withOwnMounts(t, func(t *testing.T) {
		s := newStage(t, "data", "data", "log")
		fstab := s.dir + "/etc/fstab"
		s.must(os.Mkdir(s.dir+"/etc", 0o700))
		s.must(os.WriteFile(fstab, []byte("/dev/a "+s.dirs[0]+" xfs nofail\n/dev/b "+s.dirs[1]+" xfs nofail\n"), 0o600))
		s.must(bindMount(s.dir+"/etc", "/etc"), syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""), os.MkdirAll("/run/systemd/system", 0o700))
		s.reset(true)

		refuses := func(dir string) {
			t.Helper()
			r := s.launch(noHook, s.serveArgs()...)
			if code := r.wait(); code != exitFailed || !strings.Contains(r.errOut.String(), dir) || len(s.describe(dir)) != 1 {
				t.Fatalf("exit %d, and %s has %v\n%s", code, dir, s.describe(dir), r.errOut.String())
			}
		}
		for _, dir := range s.dirs {
			s.must(bindMount(dir, dir)) // as ReadWritePaths does
			refuses(dir)
			s.must(bindMount(dir+".image", dir))
		}

		r := s.launch(noHook, s.serveArgs()...)
		acknowledged := s.produce(r, "before", 1)
		for _, dir := range s.dirs {
			s.must(bindMount(dir, dir)) // It still leads to the same directory.
		}
		if acknowledged = append(acknowledged, s.produce(r, "after", 1)...); r.stop() != 0 || len(acknowledged) != 2 {
			t.Fatalf("acknowledged %v\n%s", acknowledged, r.errOut.String())
		}
		s.holds("the volumes", append(s.stored, acknowledged...))
		for _, dir := range s.dirs {
			s.must(unmount(dir), unmount(dir), unmount(dir))
		}
	})
}

// Without sluice.wal.dir, nothing ties a volume on wal/ to its data directory, so no record may depend on that volume.
func TestVolumeInsideTheDataDirectory(t *testing.T) {
	withOwnMounts(t, func(t *testing.T) {
		s := newStage(t, "data", "data")
		s.reset(false)
		logDir := s.dirs[0] + "/wal"
		mount := func() { s.must(syscall.Mount("tmpfs", logDir, "tmpfs", 0, "")) }

		r := s.launch(noHook, s.serveArgs()...)
		stored := append(s.stored, s.produce(r, "hidden", 20)...)
		mount()
		if code := r.wait(); code != exitFailed || !strings.Contains(r.errOut.String(), "another volume now hides wal/") {
			t.Fatalf("exit %d after the mount\n%s", code, r.errOut.String())
		}

		var crashed atomic.Bool
		r = s.launch(func(vfs.Op, string) error {
			if crashed.Load() {
				return errors.New("crashed")
			}
			return nil
		}, s.serveArgs()...)
		stored = append(stored, s.produce(r, "mounted", 20)...)
		crashed.Store(true)
		if r.stop() == 0 || len(stored) != 60 || !strings.Contains(r.errOut.String(), "write-ahead log is off") {
			t.Fatalf("%d records before the crash\n%s", len(stored), r.errOut.String())
		}
		if files, err := os.ReadDir(logDir); err != nil || len(files) > 0 {
			t.Errorf("the volume has %v: %v", files, err)
		}

		s.must(unmount(logDir))
		s.holds("the data directory without the volume", stored)
	})
}

// A container's volumes are bind mounts, often from one device.
func TestBindMountInsideTheDataDirectory(t *testing.T) {
	withOwnMounts(t, func(t *testing.T) {
		s := newStage(t, "data", "data")
		s.reset(false)
		// The image's newest records need the write-ahead log that the volume will hide.
		first := s.launch(noHook, s.serveArgs()...)
		s.produce(first, "plain", 1)
		if code := first.stop(); code != 0 {
			t.Fatalf("exit %d without the volume\n%s", code, first.errOut.String())
		}
		volume, logDir := t.TempDir(), s.dirs[0]+"/wal"
		s.must(os.MkdirAll(logDir, 0o755))
		s.must(syscall.Mount(volume, logDir, "", syscall.MS_BIND, ""))

		r := s.launch(noHook, s.serveArgs()...)
		s.produce(r, "mounted", 20)
		if files, err := os.ReadDir(volume); err != nil || len(files) > 0 {
			t.Errorf("the volume has %v: %v", files, err)
		}
		if code := r.stop(); code != 0 || !strings.Contains(r.errOut.String(), "write-ahead log is off") {
			t.Errorf("exit %d\n%s", code, r.errOut.String())
		}
		s.must(unmount(logDir))
	})
}

func TestRootLeavesAnotherUsersDirectoryAlone(t *testing.T) {
	if os.Geteuid() != 0 {
		isolate.SkipUnlessRequired(t, "changing an owner needs root")
	}
	s := newStage(t, "data", "data")
	s.reset(false)
	s.must(os.WriteFile(s.target+"/LOCK", []byte("uid: 54321\n"), 0o600))
	before := s.describe(s.target)
	for name := range before {
		s.must(os.Chown(name, 54321, 54321))
	}

	for _, args := range [][]string{s.serveArgs(), {"log", "import", s.target, "--yes"}} {
		if r := s.run("", args...); r.code != exitFailed || !strings.Contains(r.errOut, "belongs to another user") {
			t.Errorf("%v: exit %d\n%s", args, r.code, r.errOut)
		}
	}
	if after := s.describe(s.target); len(after) != len(before) {
		t.Errorf("%d entries became %d", len(before), len(after))
	}
}

func TestRootKeepsItsDirectoryAfterAChown(t *testing.T) {
	if os.Geteuid() != 0 {
		isolate.SkipUnlessRequired(t, "changing an owner needs root")
	}
	s := newStage(t, "data", "data")
	s.reset(false)
	r := s.launch(noHook, s.serveArgs()...)
	stored := append(s.stored, s.produce(r, "before", 1)...)
	for name := range s.describe(s.target) { // The stop still writes to the journal, whose times then point to its new owner.
		if err := os.Chown(name, 54321, 54321); !errors.Is(err, os.ErrNotExist) {
			s.must(err)
		}
	}
	if code := r.stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, r.errOut.String())
	}
	s.holds("the directory of a new owner", stored)
}
