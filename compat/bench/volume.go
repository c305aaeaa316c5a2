package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/sluicelog/sluice/compat/internal/process"
)

// ownMountsVar is set in a driver that has its own mount namespace.
const ownMountsVar = "SLUICE_BENCH_OWN_MOUNTS"

// inNamespace repeats this command in a new namespace, with a variable set that tells it so. Its mounts or network devices
// then end with it, and no other process keeps them busy.
func inNamespace(kind uintptr, variable string) error {
	runtime.LockOSThread() // The parent-death signal follows the thread.
	c := exec.Command(os.Args[0], os.Args[1:]...)
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), variable+"=1"), os.Stdout, os.Stderr
	c.SysProcAttr = process.EndWithParent()
	unshare(c, kind)
	if err := c.Run(); err != nil {
		return fmt.Errorf("run in a new namespace: %w", err)
	}
	return nil
}

// volume is XFS on a device with the limits of a cloud volume.
type volume struct {
	dir, device string
	server      *exec.Cmd
	input       io.WriteCloser
	output      io.Reader
	mounted     bool
}

// volumes go up and down together.
type volumes []*volume

// newVolumes mounts a volume on the Dir of each of the options. The caller closes the result, also after an error.
func newVolumes(all []deviceOptions) (up volumes, err error) {
	for _, o := range all { // All servers start first, because each copies the mounts that exist.
		v := &volume{dir: o.Dir}
		up = append(up, v)
		if err := v.startDevice(o); err != nil {
			return up, fmt.Errorf("start the device of %s: %w", v.dir, err)
		}
	}
	for _, v := range up {
		if _, err := command("mkfs.xfs", "-qK", v.device); err != nil {
			return up, err
		}
		if err := v.mount(); err != nil {
			return up, err
		}
	}
	return up, nil
}

func (v *volume) mount() error {
	_, err := command("mount", "-o", "noatime", v.device, v.dir)
	v.mounted = v.mounted || err == nil
	return err
}

func (v *volume) unmount() error {
	if !v.mounted {
		return nil
	}
	_, err := command("umount", v.dir)
	v.mounted = err != nil
	return err
}

// startDevice gives the server its own mount namespace and process group. It must outlive the file system on its device.
func (v *volume) startDevice(o deviceOptions) error {
	o.Dir += ".device"
	c := exec.Command(os.Args[0], "device")
	c.Stderr, c.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	unshare(c, mountNamespace)
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, os.MkdirAll(o.Dir, 0o755), os.MkdirAll(v.dir, 0o755)); err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	v.server, v.input, v.output = c, in, out
	if err := json.NewEncoder(in).Encode(o); err != nil {
		return err
	}
	_, err := fmt.Fscanln(out, &v.device)
	return err
}

// limit applies or lifts the limits of the devices.
func (all volumes) limit(on bool) error {
	for _, v := range all {
		if _, err := fmt.Fprintln(v.input, on); err != nil {
			return err
		}
		if _, err := fmt.Fscanln(v.output); err != nil {
			return err
		}
	}
	return nil
}

// unlimited runs a step that is not measured with the limits lifted.
func (all volumes) unlimited(step func() error) error {
	if err := all.limit(false); err != nil {
		return err
	}
	return errors.Join(step(), all.limit(true))
}

// trim returns the memory of deleted files to the devices.
func (all volumes) trim() error {
	for _, v := range all {
		if _, err := command("fstrim", v.dir); err != nil {
			return err
		}
	}
	return nil
}

func (all volumes) close() error {
	var errs []error
	for _, v := range all {
		if err := v.unmount(); err != nil {
			errs = append(errs, err) // The server ends after this process.
		} else if v.server != nil {
			errs = append(errs, v.input.Close(), v.server.Wait())
		}
	}
	return errors.Join(errs...)
}
