package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

// firstUnprivilegedPort is Linux's default for net.ipv4.ip_unprivileged_port_start.
const firstUnprivilegedPort = 1024

// startError says in one sentence why a broker did not start, and what to do.
func (b *broker) startError(static *config.Static, err error) error {
	listeners, inWALDir := static.Get("listeners"), strings.Contains(err.Error(), "sluice.wal.dir: ")
	advice := b.accessAdvice(err)
	switch {
	case errors.Is(err, authz.ErrUnenforced) && b.inImage:
		return usagef("%w: %s", authz.ErrUnenforced, authz.UnenforcedRemedy("KAFKA_AUTHORIZER_CLASS_NAME"))
	case errors.Is(err, authz.ErrUnenforced):
		return usagef("%w", err)
	case errors.Is(err, host.ErrPortConflict):
		return failf(exitConflict, "%w", err)
	case errors.Is(err, syscall.EADDRINUSE) && strings.Contains(err.Error(), "sluice.http."):
		return failf(exitConflict, "%w", err)
	case errors.Is(err, syscall.EADDRINUSE) && strings.Contains(err.Error(), "listen for other brokers"):
		return failf(exitConflict, "%w; stop the process using it, or set sluice.peer.listener", err)
	case errors.Is(err, syscall.EADDRINUSE):
		other := b.otherPort
		if other == "" {
			other = "--override listeners=PLAINTEXT://localhost:19092"
		}
		return failf(exitConflict, "listener address %s is already in use; "+
			"stop the process using it, or choose another port with %s", listeners, other)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return failf(exitFailed, "cannot bind %s: no local interface has that address; "+
			"set listeners to a local address, and advertised.listeners to the address that clients use", listeners)
	case errors.Is(err, vfs.ErrLocked) && inWALDir:
		return failf(exitConflict, "sluice.wal.dir=%s is in use by another broker; give each broker its own", static.Get("sluice.wal.dir"))
	case errors.Is(err, syscall.EROFS) && b.underSystemd:
		return failf(exitFailed, "%w; %s", err, readOnlyAdvice(static, b.dir, err))
	case errors.Is(err, syscall.EROFS) && inWALDir:
		return failf(exitFailed, "%w; mount it writable, or copy the directory to another volume and set sluice.wal.dir to the copy", err)
	case errors.Is(err, syscall.EROFS) && b.inImage && b.concernsData(err) && b.hasFile("meta.properties"):
		return failf(exitFailed, "%w; %s has data, so its volume is mounted read-only or has failed: delete the pod or the container "+
			"to mount it again, and replace the volume if that does not help", err, b.dir)
	case errors.Is(err, syscall.EROFS) && b.inImage && b.concernsData(err):
		return failf(exitFailed, "%w; mount a writable volume at %s, or set KAFKA_LOG_DIRS to a directory that has one", err, b.dir)
	case errors.Is(err, vfs.ErrLocked) && !b.hasFile(lockName):
		return failf(exitConflict, `data directory %s is in use by another broker, or by a program such as "flock -s" that holds `+
			"a shared lock on it; stop that process, or choose another directory with --data", b.dir)
	case errors.Is(err, vfs.ErrLocked):
		return failf(exitConflict, "data directory %s is in use by another broker; "+
			"stop that broker, or choose another directory with --data", b.dir)
	case advice != "":
		return failf(exitDenied, "%w; %s", err, advice)
	case errors.Is(err, os.ErrPermission) && b.inImage:
		return &exitError{exitDenied, datadir.ExplainOwner(err, b.dir, static.Get("sluice.wal.dir"))}
	case errors.Is(err, os.ErrPermission) && (inWALDir || !b.concernsData(err)):
		return failf(exitDenied, "%w; grant this user access", err)
	case errors.Is(err, os.ErrPermission):
		return failf(exitDenied, "%w; grant this user access, or choose another directory with --data", err)
	}
	// The store says itself what it was opening.
	if text, ok := strings.CutPrefix(err.Error(), "open the data directory: "); ok {
		var causes []error
		for line := range strings.SplitSeq(text, "\n") {
			causes = append(causes, errors.New(line))
		}
		return &exitError{exitFailed, errors.Join(causes...)}
	}
	if b.underSystemd && codeOf(err) == exitUsage { // The cluster has rejected something, and its state can change.
		return &exitError{exitFailed, err}
	}
	return err
}

// failedPath returns the absolute path that an error is about, or "".
func failedPath(err error) string {
	failure, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return ""
	}
	return absolute(failure.Path)
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// isOnPathOf reports whether an operation on a path may have been meant to create or use a directory.
func isOnPathOf(path, dir string) bool {
	return mounts.Within(path, absolute(dir)) || mounts.Within(absolute(dir), path)
}

func (b *broker) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(b.dir, name))
	return err == nil
}

// concernsData reports whether another data directory may avoid an error.
func (b *broker) concernsData(err error) bool {
	path := failedPath(err)
	return path == "" || isOnPathOf(path, b.dir)
}

// accessAdvice returns the remedy for a denial that changing a file's owner or mode does not lift, or "".
func (b *broker) accessAdvice(err error) string {
	if !errors.Is(err, os.ErrPermission) {
		return ""
	}

	if bind, ok := errors.AsType[*net.OpError](err); ok && bind.Op == "listen" {
		addr, ok := bind.Addr.(*net.TCPAddr)
		switch {
		case !ok || addr.Port >= firstUnprivilegedPort:
			return "allow this process to listen there, or choose another port"
		case b.underSystemd:
			return `a port below 1024 needs both AmbientCapabilities=CAP_NET_BIND_SERVICE and ` +
				`CapabilityBoundingSet=CAP_NET_BIND_SERVICE in the unit ("systemctl edit sluice")`
		}
		return "a port below 1024 needs the capability CAP_NET_BIND_SERVICE: grant it, or choose a higher port"
	}

	path := failedPath(err)
	isHome := slices.ContainsFunc([]string{"/home", "/root", "/run/user"}, func(dir string) bool { return mounts.Within(path, dir) })
	if b.underSystemd && isHome {
		return `a unit with ProtectHome=yes cannot reach home directories: move the files elsewhere, ` +
			`or set ProtectHome=no ("systemctl edit sluice") and grant this user access`
	}
	return ""
}

// readOnlyAdvice names the directory that a unit with ProtectSystem=strict must be allowed to write to.
func readOnlyAdvice(static *config.Static, dataDir string, err error) string {
	dir, path := dataDir, failedPath(err)
	if audit := static.Authorization().AuditFile; audit != "" && path == absolute(audit) {
		dir = filepath.Dir(audit)
	} else if wal := static.Get("sluice.wal.dir"); wal != "" && path != "" && isOnPathOf(path, wal) && !isOnPathOf(path, dataDir) {
		dir = wal
	}
	return fmt.Sprintf(`a unit with ProtectSystem=strict writes only to the directories that it lists: create the directory for this user, `+
		`and add ReadWritePaths=%s ("systemctl edit sluice"); otherwise mount the volume writable`, absolute(dir))
}

// configurationError adapts an error about the configuration to systemd, which does not restart the unit after status 2.
// A file that cannot be read may be on a volume that is mounted late, so that is no reason to give up. Neither is
// an unmounted data directory, because one that has data turns some errors into warnings. dataDir is empty if unknown.
func (b *broker) configurationError(err error, dataDir string) error {
	if !b.underSystemd {
		return err
	}
	if dataDir != "" {
		if _, unmounted := datadir.CheckMounts(dataDir, ""); unmounted != nil {
			return &exitError{exitFailed, errors.Join(err, unmounted)}
		}
	}
	if failedPath(err) == "" {
		return err
	}

	code := codeOf(err)
	if code == exitUsage {
		code = exitFailed
	}
	if advice := b.accessAdvice(err); advice != "" {
		return failf(code, "%w; %s", err, advice)
	}
	return &exitError{code, err}
}
