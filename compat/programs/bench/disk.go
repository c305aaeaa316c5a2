package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// disks are directories for the data of several brokers. With apart each is a file system of its own, on a
// loop device, where the user may make one: on a shared one with a journal the sync of a broker waits for
// what the others have written. A loop device costs a sync several turns of kernel threads (ruling 11).
type disks struct {
	dirs    []string
	devices []string
	apart   bool // they are file systems of their own
}

// diskSize is what a disk may hold; its file takes what is used.
const diskSize = 8 << 30

func newDisks(dir string, n int, apart bool) (*disks, error) {
	d := &disks{apart: apart && n > 1}
	for i := range n {
		at := filepath.Join(dir, fmt.Sprintf("disk-%d", i+1))
		if err := os.MkdirAll(at, 0o755); err != nil {
			return nil, errors.Join(err, d.close())
		}
		d.dirs = append(d.dirs, at)
	}
	for _, at := range d.dirs {
		if !d.apart {
			break
		}
		if err := d.mount(at); err != nil {
			progress("the brokers share a file system: %v", err)
			d.apart = false
			return d, d.unmount()
		}
	}
	return d, nil
}

// mount puts a new file system on a directory.
func (d *disks) mount(at string) error {
	image := at + ".img"
	f, err := os.Create(image)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(diskSize), f.Close()); err != nil {
		return err
	}
	if _, err := command("mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0,lazy_journal_init=0", image); err != nil {
		return err
	}
	device, err := command("losetup", "--direct-io=on", "-f", "--show", image)
	if err != nil {
		return err
	}
	if _, err := command("mount", device, at); err != nil {
		_, detachErr := command("losetup", "-d", device)
		return errors.Join(err, detachErr)
	}
	d.devices = append(d.devices, device)
	return nil
}

func (d *disks) unmount() error {
	var errs []error
	for i, device := range d.devices {
		if _, err := command("umount", d.dirs[i]); err != nil {
			errs = append(errs, err)
			continue
		}
		_, err := command("losetup", "-d", device)
		errs = append(errs, err, os.Remove(d.dirs[i]+".img"))
	}
	d.devices = nil
	return errors.Join(errs...)
}

// close takes the disks and what is on them away.
func (d *disks) close() error {
	errs := []error{d.unmount()}
	for _, at := range d.dirs {
		errs = append(errs, os.RemoveAll(at))
	}
	return errors.Join(errs...)
}

// command runs a program and gives what it printed.
func command(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, text)
	}
	return text, nil
}
