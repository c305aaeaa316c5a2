package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// loseFiles deletes a broker's whole data directory or a part of it. The broker must heal without any command.
func (w *world) loseFiles() fault {
	one := w.some(1)[0]
	pattern := []string{"*", "journal", "__cluster_metadata-0", "[a-z]*-0"}[w.rng.IntN(4)]
	w.replaceFiles(one, func(dir string) error { return removeMatches(dir, pattern) })
	return fault{what: fmt.Sprintf("%d lost the files %s", w.numbers[one], pattern), goesOn: true}
}

// olderCopy restores a broker from a backup without running sluice recover.
func (w *world) olderCopy() fault {
	one, backup := w.some(1)[0], w.t.TempDir()
	w.replaceFiles(one, func(dir string) error { return os.CopyFS(backup, os.DirFS(dir)) })
	w.replaceFiles(one, func(dir string) error {
		return errors.Join(removeMatches(dir, "*"), os.CopyFS(dir, os.DirFS(backup)), os.RemoveAll(backup))
	})
	return fault{what: fmt.Sprintf("%d returned from an older copy", w.numbers[one]), goesOn: true}
}

// replaceFiles kills a broker of a healthy cluster, changes its data directory and waits until the cluster has healed.
func (w *world) replaceFiles(broker int, change func(dir string) error) {
	w.sluice("cluster", "wait", "--healthy")
	w.brokers[broker].Kill()
	if err := change(w.brokers[broker].DataDir()); err != nil {
		w.t.Error(err)
	}
	w.start(broker)
	w.sluice("cluster", "wait", "--healthy")
}

func removeMatches(dir, pattern string) error {
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(name))
	}
	return err
}
