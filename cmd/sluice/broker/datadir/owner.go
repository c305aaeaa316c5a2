package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// serviceUser runs the broker of the packages.
	serviceUser = "sluice"
	// userNote is the content of the lock file.
	userNote = "uid: %d\n"
)

// CheckOwner returns an error if this process runs as root and dir belongs to another user. That user's broker could not
// open the files that this process creates.
func CheckOwner(dir string) error {
	uid := ownerOfDir(dir)
	if uid == 0 || os.Geteuid() != 0 {
		return nil
	}
	return wrongUser(dir, uid, inImage(readMounts()))
}

func wrongUser(dir string, owner uint32, inContainer bool) error {
	remedy := "run the command with sudo -u " + userName(owner)
	if inContainer { // It has no sudo, and the host does not know the names of its users.
		remedy = fmt.Sprintf(`the container runs as user 0, and the directory is owned by user %d: `+
			`run the container or the command as its owner (user: "%[1]d", or --user %[1]d)`, owner)
	}
	return fmt.Errorf("%s belongs to another user, whose broker cannot open files that root creates; %s", dir, remedy)
}

// CheckRoot is CheckOwner for a command that root may have good reason to run, as in a container with a host's directory.
// It returns a refusal only if another user's broker is known to use dir, and otherwise at most a warning. The owner alone
// does not show that, because chown -R also gives away a directory that only root has used.
func CheckRoot(dir string) (warning, refusal error) {
	err := CheckOwner(dir)
	if err == nil {
		return nil, nil
	}

	_, unused := os.Stat(filepath.Join(dir, lockFile))
	awaitsService := userName(ownerOfDir(dir)) == serviceUser && !inImage(readMounts())
	switch {
	case (unused != nil && !awaitsService) || servedByRoot(dir):
		return err, nil
	case hidesCreator(dir):
		return nil, nil
	case !awaitsService && !servedByAnother(dir):
		return err, nil
	}
	return nil, fmt.Errorf("%w, or give it to root with chown -R", err)
}

// RecordUser notes this process's user in the lock file, for CheckRoot. The caller holds the lock. No release needs the
// note, so it is not synced, and a failure leaves the decision to the times of the files.
func RecordUser(fsys vfs.FS, dir string) error {
	self := os.Geteuid()
	if uid, known := recordedUser(fsys, dir); known && uid == self {
		return nil
	}

	f, err := fsys.OpenFile(filepath.Join(dir, lockFile), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendf(nil, userNote, self), 0)
	return errors.Join(err, f.Close())
}

func recordedUser(fsys vfs.FS, dir string) (uid int, known bool) {
	text, _ := vfs.ReadFile(fsys, filepath.Join(dir, lockFile), 1<<10) // An unreadable note is none.
	_, err := fmt.Sscanf(string(text), userNote, &uid)
	return uid, err == nil && strings.HasSuffix(string(text), "\n")
}

// servedByAnother reports whether the last broker in a directory without root's files is known not to have been root's.
// Releases up to 0.11 leave no note. A file then shows its creator if nothing has changed its owner since it was written.
func servedByAnother(dir string) bool {
	if uid, known := recordedUser(vfs.OS(), dir); known {
		return uid != 0
	}

	names := []string{lockFile}
	entries, _ := os.ReadDir(filepath.Join(dir, "journal")) // A start that failed early has none.
	for _, e := range entries {
		names = append(names, filepath.Join("journal", e.Name()))
	}
	return slices.ContainsFunc(names, func(name string) bool {
		var stat unix.Stat_t
		return unix.Stat(filepath.Join(dir, name), &stat) == nil && stat.Ctim == stat.Mtim
	})
}

// servedByRoot recognizes a directory that root has taken over. Each start creates a file of the journal.
func servedByRoot(dir string) bool {
	journal := filepath.Join(dir, "journal")
	entries, _ := os.ReadDir(journal) // A new directory has none.
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err == nil && ownerOf(info) == 0
	})
}

// hidesCreator reports whether root's new files get the directory's owner, as with NFS's root_squash or a mount with uid=.
func hidesCreator(dir string) bool {
	fsys := vfs.OS()
	pin, err := fsys.Pin(dir)
	if err != nil {
		return false
	}
	defer pin.Close()

	name := filepath.Join(dir, "owner-probe.tmp")
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return false
	}
	info, err := fsys.Stat(name)
	return errors.Join(err, f.Close(), gate.RemoveDerived(fsys, name)) == nil && ownerOf(info) != 0
}

// ExplainDenial adds the remedy to an error about another user's file in one of this user's directories.
func ExplainDenial(err error, dirs ...string) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}

	self := uint32(os.Geteuid())
	for _, dir := range dirs {
		whole, missing := os.Stat(dir)
		if missing != nil || ownerOf(whole) != self {
			continue
		}
		prefix := strings.TrimPrefix(filepath.Clean(dir)+"/", "./")
		for name := denied.Path; strings.HasPrefix(name, prefix) && name != filepath.Dir(name); name = filepath.Dir(name) {
			if info, missing := os.Stat(name); missing == nil && ownerOf(info) != self {
				return fmt.Errorf("%w; %s belongs to the user %s, so run chown -R %s %s as root",
					err, name, userName(ownerOf(info)), accountOf(self), dir)
			}
		}
	}
	return err
}

// ownerOfDir returns 0 for a missing directory, which the caller reports.
func ownerOfDir(dir string) uint32 {
	lock, _ := os.Stat(filepath.Join(dir, lockFile)) // A backup may lack the file.
	whole, _ := os.Stat(dir)
	if info := cmp.Or(lock, whole); info != nil {
		return ownerOf(info)
	}
	return 0
}

func ownerOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// accountOf returns a user as chown takes it: the name, or else the number.
func accountOf(uid uint32) string {
	id := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// userName returns a user as sudo takes it.
func userName(uid uint32) string {
	name := accountOf(uid)
	if name == strconv.FormatUint(uint64(uid), 10) {
		return "'#" + name + "'"
	}
	return name
}
