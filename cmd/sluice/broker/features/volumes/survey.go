package volumes

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/config"
)

// Survey returns the risks of the places that a node writes to, unless sluice.data.ephemeral accepts them. defaultDir is true
// if no setting or flag names the data directory. A volume that holds one of the configuration files is in use. It creates nothing.
func Survey(static *config.Static, dataDir string, defaultDir bool, files ...string) []Risk {
	if static.Get("sluice.data.ephemeral") == "true" {
		return nil
	}

	l := layout{table: mounts.Read(), places: placesOf(static, dataDir), defaultDir: defaultDir}
	if l.inContainer = l.table.InContainer(mounts.HasEngineMarker()); l.inContainer {
		l.inputs = inputsOf(static, l.table, files)
	}
	return l.risks()
}

// IsAnonymous reports whether a directory is on an anonymous volume, which Compose hands on to a service's next container.
func IsAnonymous(dir string) bool {
	table := mounts.Read()
	return table.InContainer(mounts.HasEngineMarker()) && anonymousRoot.MatchString(table.Holding(resolve(dir)).Root)
}

func placesOf(static *config.Static, dataDir string) []Place {
	places := []Place{{Name: "the data directory", Setting: "log.dirs", Path: resolve(dataDir)}}
	if dir := static.Get("sluice.wal.dir"); dir != "" {
		places = append(places, Place{Name: "the write-ahead log", Setting: "sluice.wal.dir", Path: resolve(dir)})
	}
	if u, err := url.Parse(static.Get(config.RemoteURLKey)); err == nil && u.Scheme == "file" {
		places = append(places, Place{Name: "the object storage", Setting: config.RemoteURLKey, Path: resolve(u.Path)})
	}
	if file := static.Authorization().AuditFile; file != "" && !isStream(file) {
		places = append(places, Place{Name: "the audit log", Setting: "sluice.audit.log.file", Path: resolve(file)})
	}
	return places
}

// isStream reports whether a path names a device, a pipe or one of the process's descriptors.
func isStream(name string) bool {
	if strings.HasPrefix(name, "/dev/std") || mounts.Within(name, "/dev/fd") || mounts.Within(name, "/proc") {
		return true
	}

	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular()
}

// resolve leaves a path that cannot be resolved as it is. Opening it reports the error.
func resolve(name string) string {
	existing, rest, err := mounts.Resolve(name)
	if err != nil {
		return filepath.Clean(name)
	}
	return filepath.Join(existing, rest)
}

func inputsOf(static *config.Static, table mounts.Table, files []string) (inputs []string) {
	for _, name := range files {
		inputs = append(inputs, resolve(name))
	}
	for _, key := range static.Names() {
		value, _, _ := static.Lookup(key)
		if k, known := config.BrokerKey(key); known && !k.Inert && k.Type == config.String && filepath.IsAbs(value) {
			inputs = append(inputs, resolve(value))
		}
	}
	for _, m := range table {
		if info, err := os.Stat(m.Mountpoint); err != nil || !info.IsDir() {
			inputs = append(inputs, m.Mountpoint)
		}
	}
	return inputs
}
