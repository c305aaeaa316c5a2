package node

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/log/vfs"
)

// dataFS returns the machine's file system with the modes for the data directory.
func dataFS(o Options) vfs.FS {
	if o.Static.Get("sluice.data.world.readable") == "true" {
		return o.machineFS
	}
	for _, dir := range []string{o.Dir, o.Static.Get("sluice.wal.dir")} {
		if datadir.Public(dir) && datadir.WorldReadable(dir) && (authn.Required(o.Static) || o.Static.Authorization().Enabled) {
			o.Logger.Warn("all local users can read the records and credentials in the data directory; stop the broker and run "+
				"chmod -R o-rwx on it, or set sluice.data.world.readable=true", "dir", dir)
		}
	}
	return datadir.FS(o.machineFS, o.Dir)
}

// isContainerSecret reports whether an engine has chosen a file's mode, in a container that other users cannot see into.
func isContainerSecret(name string) bool {
	return mounts.Within(name, "/run/secrets") && mounts.Read().InContainer(mounts.HasEngineMarker())
}
