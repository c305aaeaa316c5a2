package volume

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// FileSystem is a type of file system.
type FileSystem string

// The file systems that a volume can have.
const (
	XFS  FileSystem = "xfs"
	Ext4 FileSystem = "ext4"
)

// Options describe a volume.
type Options struct {
	Dir        string     // the mount point
	FileSystem FileSystem // XFS if empty
	Bytes      int64      // 64 GiB if zero; only written blocks take memory
	Resident   int64      // bytes of memory that are touched in advance, because the first touch costs CPU

	MiBps, IOPS float64       // shared by reads and writes; no limit and no latency if MiBps is zero
	Latency     time.Duration // added to each request

	// Volatile gives the device a write cache, so that it can lose power.
	Volatile bool
}

// Volume is a file system and its device.
type Volume struct {
	Options
	device  string
	server  *exec.Cmd
	input   io.WriteCloser
	output  io.Reader
	mounted bool
}

// New creates a volume and mounts it.
func New(o Options) (*Volume, error) {
	o.FileSystem = cmp.Or(o.FileSystem, XFS)
	o.Bytes = cmp.Or(o.Bytes, 64<<30)
	v := &Volume{Options: o}

	for _, step := range []func() error{v.startDevice, v.format, v.Mount} {
		if err := step(); err != nil {
			return nil, errors.Join(fmt.Errorf("create a volume at %s: %w", o.Dir, err), v.Close())
		}
	}
	return v, nil
}

func (v *Volume) startDevice() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c := exec.Command(self)
	c.Env = append(os.Environ(), serverVar+"=1")
	c.Stderr = os.Stderr
	setApart(c)

	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, os.MkdirAll(v.Dir, 0o755)); err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	v.server, v.input, v.output = c, in, out

	if err := json.NewEncoder(in).Encode(v.Options); err != nil {
		return err
	}
	_, err = fmt.Fscanln(out, &v.device)
	return err
}

func (v *Volume) format() error {
	flags := map[FileSystem]string{XFS: "-qK", Ext4: "-qm0"}
	_, err := command("mkfs."+string(v.FileSystem), flags[v.FileSystem], v.device)
	return err
}

// Mount mounts the file system, with an empty page cache.
func (v *Volume) Mount() error {
	if err := v.awaitUnused(); err != nil {
		return err
	}
	if _, err := command("blockdev", "--flushbufs", v.device); err != nil {
		return err
	}
	_, err := command("mount", "-t", string(v.FileSystem), "-o", "noatime", v.device, v.Dir)
	v.mounted = err == nil
	return err
}

// Unmount unmounts the file system, and keeps the device.
func (v *Volume) Unmount() error {
	if !v.mounted {
		return nil
	}
	_, err := command("umount", v.Dir)
	v.mounted = err != nil
	return err
}

// awaitUnused waits until no namespace has the file system mounted. Even `ip -n` copies all mounts for a moment.
func (v *Volume) awaitUnused() error {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		f, err := os.OpenFile(v.device, os.O_RDONLY|os.O_EXCL, 0)
		if err == nil {
			return f.Close()
		}
		if !errors.Is(err, syscall.EBUSY) || time.Now().After(deadline) {
			return err
		}
	}
}

// Limit applies or lifts the limits of the device.
func (v *Volume) Limit(on bool) error {
	if on {
		return v.ask(request{Action: applyLimits})
	}
	return v.ask(request{Action: liftLimits})
}

func (v *Volume) ask(r request) error {
	if err := json.NewEncoder(v.input).Encode(r); err != nil {
		return err
	}
	_, err := fmt.Fscanln(v.output)
	return err
}

// Close unmounts the file system and removes the device.
func (v *Volume) Close() error {
	if err := v.Unmount(); err != nil || v.server == nil {
		return err // The server ends after this process.
	}
	return errors.Join(v.input.Close(), v.server.Wait())
}

func command(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, text)
	}
	return text, nil
}
