package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/log/vfs"
)

const otherUser = 54321

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		isolate.SkipUnlessRequired(t, "changing an owner needs root")
	}
}

func TestCheckRoot(t *testing.T) {
	needRoot(t)
	used := []string{".", lockFile, "journal/reserve"}
	for name, c := range map[string]struct {
		roots, others    []string
		note             string // in the lock file
		untouched        bool   // no owner or mode has changed since the last write
		warning, refusal bool
	}{
		"root's own":            {roots: []string{lockFile}},
		"unused":                {others: []string{"."}, warning: true},
		"begun by root":         {roots: []string{lockFile}, others: []string{"."}},
		"another user's broker": {roots: []string{"notes"}, others: used, note: "uid: 54321\n", refusal: true},
		"its older release":     {others: used, untouched: true, refusal: true},
		"root's, given away":    {others: used, note: "uid: 0\n", warning: true},
		"while it ran":          {others: used, note: "uid: 0\n", untouched: true, warning: true},
		"an older one's":        {others: used, warning: true},
		"a torn note":           {others: used, note: "uid: 0", untouched: true, refusal: true},
		"taken over by root":    {roots: []string{"journal/reserve"}, others: []string{".", lockFile}, warning: true},
	} {
		dir := t.TempDir()
		for _, file := range append(c.roots, c.others...) {
			if file != "." {
				touch(t, filepath.Join(dir, file))
			}
		}
		if c.note != "" {
			must(t, os.WriteFile(filepath.Join(dir, lockFile), []byte(c.note), 0o644))
		}
		for _, file := range c.others {
			written := time.Now().Add(-time.Hour)
			must(t, os.Chtimes(filepath.Join(dir, file), written, written), os.Chown(filepath.Join(dir, file), otherUser, otherUser))
		}
		if c.untouched {
			must(t, os.WriteFile(filepath.Join(dir, "journal/reserve"), []byte("written"), 0o644))
		}
		before, _ := os.ReadDir(dir)

		warning, refusal := CheckRoot(dir)
		if after, _ := os.ReadDir(dir); (warning != nil) != c.warning || (refusal != nil) != c.refusal || len(after) != len(before) {
			t.Errorf("%s: warning %v, refusal %v, and the entries %v", name, warning, refusal, after)
		}
	}
}

func TestRecordUserReplacesTheNote(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, lockFile), []byte("uid: 4294967294\n"), 0o644), RecordUser(vfs.OS(), dir))
	if uid, known := recordedUser(vfs.OS(), dir); !known || uid != os.Geteuid() {
		t.Errorf("the note has user %d: %v", uid, known)
	}
}

func TestWrongUserNamesTheRemedy(t *testing.T) {
	for inContainer, want := range map[bool]string{
		false: "sudo -u '#54321'",
		true:  `runs as user 0, and the directory is owned by user 54321: run the container or the command as its owner (user: "54321", or --user 54321)`,
	} {
		if err := wrongUser("/data", otherUser, inContainer); !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestExplainDenial(t *testing.T) {
	needRoot(t)
	dir := t.TempDir()
	touch(t, dir+"/own-0/file", dir+"/other-0/file")
	must(t, os.Chown(dir+"/other-0", otherUser, otherUser))
	for name, advised := range map[string]bool{dir + "/other-0/new": true, dir + "/own-0/file": false, dir + "2/other-0": false} {
		err := ExplainDenial(&fs.PathError{Op: "open", Path: name, Err: syscall.EACCES}, "", dir)
		if strings.Contains(err.Error(), "chown -R root "+dir) != advised {
			t.Errorf("%s: %v", name, err)
		}
	}
}
