package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/volume"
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

// volumes are XFS on devices with the limits of a cloud volume. They go up and down together.
type volumes []*volume.Volume

// newVolumes mounts a volume on the Dir of each of the options. The caller closes the result, also after an error.
func newVolumes(all []volume.Options) (up volumes, err error) {
	for _, o := range all {
		v, err := volume.New(o)
		if err != nil {
			return up, err
		}
		up = append(up, v)
	}
	return up, nil
}

// limit applies or lifts the limits of the devices.
func (all volumes) limit(on bool) error {
	for _, v := range all {
		if err := v.Limit(on); err != nil {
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
		if _, err := command("fstrim", v.Dir); err != nil {
			return err
		}
	}
	return nil
}

func (all volumes) close() error {
	var errs []error
	for _, v := range all {
		errs = append(errs, v.Close())
	}
	return errors.Join(errs...)
}
