package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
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
	for name, c := range map[string]struct {
		roots, others    []string
		warning, refusal bool
	}{
		"root's own":            {roots: []string{lockFile}},
		"unused":                {others: []string{"."}, warning: true},
		"begun by root":         {roots: []string{lockFile}, others: []string{"."}},
		"another user's broker": {roots: []string{"notes"}, others: []string{".", lockFile, "journal/reserve"}, refusal: true},
		"taken over by root":    {roots: []string{"journal/reserve"}, others: []string{".", lockFile}, warning: true},
	} {
		dir := t.TempDir()
		for _, file := range append(c.roots, c.others...) {
			if file != "." {
				touch(t, filepath.Join(dir, file))
			}
		}
		for _, file := range c.others {
			must(t, os.Chown(filepath.Join(dir, file), otherUser, otherUser))
		}
		before, _ := os.ReadDir(dir)

		warning, refusal := CheckRoot(dir)
		if after, _ := os.ReadDir(dir); (warning != nil) != c.warning || (refusal != nil) != c.refusal || len(after) != len(before) {
			t.Errorf("%s: warning %v, refusal %v, and the entries %v", name, warning, refusal, after)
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
