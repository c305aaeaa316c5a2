package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// MountDisk mounts a file system of its own at dir, of size MiB: ext4 in a sparse file, or tmpfs where the
// machine has no loop devices. It goes with the test. The error is for machines that allow neither.
func MountDisk(t testing.TB, dir string, size int) error {
	t.Helper()
	image := filepath.Join(t.TempDir(), "disk")
	run := func(name string, args ...string) error {
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", name, err, bytes.TrimSpace(out))
		}
		return nil
	}
	err := os.WriteFile(image, nil, 0o600)
	if err == nil {
		err = os.Truncate(image, int64(size)<<20)
	}
	if err == nil {
		err = run("mkfs.ext4", "-q", "-m", "0", "-F", image)
	}
	if err == nil {
		err = run("mount", "-o", "loop", image, dir)
	}
	if err != nil {
		if other := run("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", size), "sluice-test", dir); other != nil {
			return errors.Join(err, other)
		}
		t.Logf("a tmpfs, as there is no ext4: %v", err)
	}
	t.Cleanup(func() {
		if err := run("umount", dir); err != nil {
			t.Error(err)
		}
	})
	return nil
}
