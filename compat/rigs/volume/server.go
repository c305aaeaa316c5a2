package volume

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// serverVar is set in a device's process.
const serverVar = "SLUICE_VOLUME_SERVER"

// action is what a request asks of a device.
type action int

const (
	applyLimits action = iota
	liftLimits
	cutPower
	releaseFlushes
	restorePower
)

type request struct {
	Action action
	Loss   Loss // with cutPower
}

// ServeIfAsked serves a device and exits, if New has started this process. Otherwise it returns.
func ServeIfAsked() {
	if os.Getenv(serverVar) == "" {
		return
	}
	signal.Ignore(syscall.SIGPIPE) // The file system needs its device even after the program was killed.
	if err := serve(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "volume:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serve reads Options as JSON and prints the path of a loop device. Each further value of its input is a request, which it
// confirms with an empty line. After the end of its input it serves the device until that is unmounted.
func serve(in io.Reader, out io.Writer) error {
	d := &deviceFile{}
	input := json.NewDecoder(in)
	if err := input.Decode(&d.limits.Options); err != nil {
		return err
	}
	if err := d.allocate(d.limits.Options); err != nil {
		return err
	}

	server, loop, err := attach(d)
	if err != nil {
		return err
	}
	defer server.Wait()
	defer func() { _ = loop.Close() }() // It was only held open.
	if d.cache != nil {
		defer d.cache.release()
	}
	if err := detachOtherVolumes(); err != nil {
		return err
	}

	_, err = fmt.Fprintln(out, loop.Name())
	for r := (request{}); err == nil && input.Decode(&r) == nil; { // An error also means that the program is gone.
		d.handle(r)
		_, err = fmt.Fprintln(out)
	}
	return err
}

func (d *deviceFile) allocate(o Options) error {
	pool, err := unix.Mmap(-1, 0, int(o.Bytes+deviceBlock), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return fmt.Errorf("map the device's memory: %w", err)
	}
	populate(pool[:min(o.Resident, o.Bytes)])

	d.size = o.Bytes
	d.blocks.pool = pool
	d.blocks.slots = make([]uint32, o.Bytes/deviceBlock)
	if o.Volatile {
		d.cache = &cache{memory: &d.blocks}
	}
	return nil
}

func (d *deviceFile) handle(r request) {
	switch r.Action {
	case applyLimits, liftLimits:
		d.limits.lifted.Store(r.Action == liftLimits)
	case cutPower:
		d.cache.cut(r.Loss)
	case releaseFlushes:
		d.cache.release()
	case restorePower:
		d.cache.restore()
	}
}

// attach puts a loop device on d. The kernel removes that device with its last user, and the FUSE server then ends.
func attach(d *deviceFile) (server *fuse.Server, loop *os.File, err error) {
	dir, err := os.MkdirTemp("", "sluice-volume-")
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, os.Remove(dir)) }()

	root := &fs.Inode{}
	server, err = fs.Mount(dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, MaxWrite: 1 << 20, MaxBackground: 256, ExtraCapabilities: fuse.CAP_ASYNC_DIO, DisableSplice: true,
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild("disk", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return nil, nil, fmt.Errorf("mount FUSE: %w", err)
	}
	defer func() { err = errors.Join(err, detach(dir)) }()

	name, err := command("losetup", "--find", "--show", "--direct-io=on", filepath.Join(dir, "disk"))
	if err != nil {
		return nil, nil, err
	}
	loop, err = os.Open(name)
	_, detachErr := command("losetup", "--detach", name)
	return server, loop, errors.Join(err, detachErr)
}

// detachOtherVolumes drops this namespace's copies of the mounts of loop devices. A copy would keep another volume's file
// system and its page cache alive through a power loss.
func detachOtherVolumes() error {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if strings.HasPrefix(fields[0], "/dev/loop") && fields[1] != "/" {
			_ = detach(strings.ReplaceAll(fields[1], `\040`, " ")) // Its owner may have removed it. Mount notices a copy that stays.
		}
	}
	return nil
}
