package sim

import (
	"path"

	"github.com/sluicelog/sluice/log/vfs"
)

// breakSectors makes one page after the other unreadable, amid the other faults. The world must be at feature level 5.
// Each glob selects the files of /data among which one is drawn.
func (w *World) breakSectors(globs ...string) {
	w.loseState() // gives every partition at least three replicas
	a := amnesia{w: w}
	mood := w.mood
	defer func() { w.mood, w.healing = mood, false }()
	w.mood.Move = 0
	for _, glob := range globs {
		a.live(100, w.brokers[0])
		a.heal()
		victim := w.brokers[w.rng.IntN(len(w.brokers))]
		if files := victim.files(glob); len(files) > 0 {
			name := files[w.rng.IntN(len(files))]
			info, err := victim.disk.Stat(name)
			a.must(err)
			pos := w.rng.Int64N(max(info.Size()>>w.rng.IntN(4), 1))
			a.must(vfs.AddBadSector(victim.disk, name, pos))
			w.note("%d: bad sector in %s at %d", victim.node, name, pos)
			w.Stats.BadSectors++
			dir := path.Base(path.Dir(name))
			victim.rejoin.expected = dir == "journal" || dir == "wal" || dir == w.meta.tp.String()
		}
		a.live(200, victim)
		a.heal()
		victim.crash(vfs.KillCrash) // the start and the checker read everything, so no bad sector waits for the next one
		a.heal()
	}
}

// files lists the files in the subdirectories of /data that match a glob and are not empty.
func (b *Broker) files(glob string) (names []string) {
	dirs, _ := b.disk.ReadDir("/data")
	for _, dir := range dirs {
		entries, _ := b.disk.ReadDir(path.Join("/data", dir.Name())) // a file has none
		for _, e := range entries {
			name := path.Join(dir.Name(), e.Name())
			info, err := b.disk.Stat(path.Join("/data", name))
			if ok, _ := path.Match(glob, name); ok && err == nil && !info.IsDir() && info.Size() > 0 {
				names = append(names, path.Join("/data", name))
			}
		}
	}
	return names
}
