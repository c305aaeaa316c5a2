package volumes

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

// Cause is why the files in a place do not last.
type Cause int

// The causes.
const (
	PrivateTemporary  Cause = iota + 1 // systemd's PrivateTmp=
	Temporary                          // /tmp or /var/tmp
	Memory                             // tmpfs or ramfs
	ContainerLayer                     // the container's own files
	PodDirectory                       // an emptyDir volume of Kubernetes
	AnonymousVolume                    // while another volume is unused
	BesideKafkaVolume                  // the default directory, while a volume at a Kafka image's path is unused
)

// Place is a file or directory that must outlive the process.
type Place struct {
	// Name is what the manual calls it, and Setting is what moves it.
	Name, Setting string
	// Path is absolute and has no symbolic links.
	Path string
}

// Risk is a place whose files do not last.
type Risk struct {
	Place
	Cause Cause
	// Unused is the mount point of the volume that was probably meant, for the causes that have one.
	Unused string
}

// Fatal reports whether the loss is certain at the next stop, so that the node must not start.
func (r Risk) Fatal() bool { return r.Cause == PrivateTemporary }

// Text says what will happen.
func (r Risk) Text() string {
	return r.Name + " " + r.Path + " " + map[Cause]string{
		PrivateTemporary:  "is in systemd's private temporary directory (PrivateTmp=), which is deleted whenever the service stops",
		Temporary:         "is in a temporary directory, which the system may clean up or empty at a reboot",
		Memory:            "is in memory, so a reboot or an unmount deletes it",
		ContainerLayer:    "is not on a volume, so it is deleted with the container",
		PodDirectory:      "is on an emptyDir volume, so it is deleted with the pod",
		AnonymousVolume:   "is on an anonymous volume, which a new container does not get, while the volume at " + r.Unused + " is unused",
		BesideKafkaVolume: "is not on the volume at " + r.Unused + ", where Kafka's images keep their data, so that volume stays unused",
	}[r.Cause]
}

// Remedy says what to do.
func (r Risk) Remedy() string {
	const otherwise = "; if the data is meant to be temporary, set sluice.data.ephemeral=true"
	switch {
	case r.Fatal():
		return fmt.Sprintf("set %s to a lasting place, such as below /var/lib/sluice", r.Setting) + otherwise
	case r.Cause == AnonymousVolume:
		return fmt.Sprintf(`stop the node, run "docker run --rm --volumes-from CONTAINER sluice-dev:VERSION cp -a %s/. %s", and set %s `+
			`to the latter path; or, to start empty there and discard this node's records, set that alone and run `+
			`"docker compose up --renew-anon-volumes"`, r.Path, r.Unused, r.Setting) + otherwise
	case r.Unused != "":
		return fmt.Sprintf("stop the node, copy the files to the volume at %s, and set %s to that path", r.Unused, r.Setting) + otherwise
	}
	return fmt.Sprintf("stop the node, copy the files to a persistent volume, and mount that there or set %s to it", r.Setting) + otherwise
}

// String returns the text and the remedy.
func (r Risk) String() string { return r.Text() + "; " + r.Remedy() }

// layout is all that the judgement of a node's places depends on.
type layout struct {
	table       mounts.Table
	inContainer bool
	// places starts with the data directory.
	places []Place
	// defaultDir is true if no setting or flag names the data directory.
	defaultDir bool
	// inputs are the configuration files, the other paths that the settings name, and the mount points that are files.
	inputs []string
}

// unitMarker is a mount point in each system service that has a mount namespace.
const unitMarker = "/run/systemd/incoming"

var (
	// macOS has the first two below /private.
	temporaryDirs = []string{"/tmp", "/var/tmp", "/private/tmp", "/private/var/tmp"}
	memoryTypes   = []string{"tmpfs", "ramfs", "devtmpfs"}
	// Mounts below systemDirs are there for other purposes than data.
	systemDirs = []string{"/dev", "/etc", "/proc", "/run", "/sys", "/usr", "/var/log", "/var/run"}
	kafkaDirs  = []string{"/var/lib/kafka", "/bitnami", "/kafka", "/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/var/lib/redpanda"}

	// These match the directory that is mounted, as a path within its own file system.
	privateTmpRoot = regexp.MustCompile(`/systemd-private-[^/]+/tmp(/|$)`)
	anonymousRoot  = regexp.MustCompile(`/[0-9a-f]{64}/_data$`)
	imageVolume    = regexp.MustCompile(`/containers/[0-9a-f]{64}/volumes/[0-9a-f]{64}$`) // containerd's answer to VOLUME in a pod
	emptyDirRoot   = regexp.MustCompile(`/volumes/kubernetes\.io~empty-dir/`)
)

// risks judges each place.
func (l layout) risks() (all []Risk) {
	for i, p := range l.places {
		r := Risk{Place: p, Cause: l.causeAt(p.Path)}
		if r.Cause == 0 && i == 0 && l.inContainer {
			r.Cause, r.Unused = l.missedVolume(p.Path)
		}
		if r.Cause != 0 {
			all = append(all, r)
		}
	}
	return all
}

// causeAt returns 0 unless the mount that holds a path, or the directory that it is in, is known not to last.
func (l layout) causeAt(at string) Cause {
	m := l.table.Holding(at)
	inTemporary := slices.ContainsFunc(temporaryDirs, func(dir string) bool { return mounts.Within(m.Mountpoint, dir) })

	switch {
	case inTemporary && (privateTmpRoot.MatchString(m.Root) || l.isUnitMemory(m)):
		return PrivateTemporary
	case slices.Contains(memoryTypes, m.FSType):
		return Memory
	case !l.inContainer:
		if slices.ContainsFunc(temporaryDirs, func(dir string) bool { return l.isStoredIn(at, dir) }) {
			return Temporary
		}
	case m.Mountpoint == "/" || imageVolume.MatchString(m.Root):
		return ContainerLayer
	case emptyDirRoot.MatchString(m.Root):
		return PodDirectory
	}
	return 0
}

// isUnitMemory reports whether a mount is a tmpfs that only this unit has, as with PrivateTmp=disconnected. Newer versions of
// systemd also use that for PrivateTmp=yes in a unit without default dependencies, such as the packaged one.
//
// What a unit inherits from the host is a slave of the host's mount. The mount at unitMarker shows that this holds here.
func (l layout) isUnitMemory(m *mounts.Mount) bool {
	isInherited := func(m *mounts.Mount) bool { return strings.Contains(m.Optional, "master:") }
	marker := l.table.Holding(unitMarker)
	return m.FSType == "tmpfs" && !isInherited(m) && marker.Mountpoint == unitMarker && isInherited(marker)
}

// isStoredIn is mounts.Within for the places on the disk. It sees through bind mounts, and excludes a volume that is mounted
// below dir, which a cleaner does not enter.
func (l layout) isStoredIn(at, dir string) bool {
	inner, outer := l.table.Holding(at), l.table.Holding(dir)
	onDisk := func(m *mounts.Mount, name string) string {
		return path.Join("/", m.Root, strings.TrimPrefix(name, m.Mountpoint))
	}

	sameDisk := inner.Major == outer.Major && inner.Minor == outer.Minor && inner.Source == outer.Source
	return sameDisk && mounts.Within(onDisk(inner, at), onDisk(outer, dir))
}

// missedVolume looks for a volume that the operator has mounted for the data, in vain.
func (l layout) missedVolume(dataDir string) (cause Cause, unused string) {
	volumes := slices.DeleteFunc(slices.Clone(l.table), func(m *mounts.Mount) bool { return !l.isUnusedVolume(m) })
	atKafkaPath := slices.IndexFunc(volumes, func(m *mounts.Mount) bool {
		return slices.ContainsFunc(kafkaDirs, func(dir string) bool { return mounts.Within(m.Mountpoint, dir) })
	})

	switch {
	case len(volumes) > 0 && anonymousRoot.MatchString(l.table.Holding(dataDir).Root):
		return AnonymousVolume, volumes[max(atKafkaPath, 0)].Mountpoint
	case atKafkaPath >= 0 && l.defaultDir:
		return BesideKafkaVolume, volumes[atKafkaPath].Mountpoint
	}
	return 0, ""
}

// isUnusedVolume reports whether a mount could keep the data, and holds nothing that the settings name.
func (l layout) isUnusedVolume(m *mounts.Mount) bool {
	isWritable := slices.Contains(strings.Split(m.Options, ","), "rw")
	isSystem := slices.ContainsFunc(systemDirs, func(dir string) bool { return mounts.Within(m.Mountpoint, dir) })
	if !isWritable || isSystem || l.causeAt(m.Mountpoint) != 0 || anonymousRoot.MatchString(m.Root) {
		return false
	}

	holds := func(name string) bool { return mounts.Within(name, m.Mountpoint) }
	isUsed := slices.ContainsFunc(l.places, func(p Place) bool { return holds(p.Path) || mounts.Within(m.Mountpoint, p.Path) })
	return !isUsed && !slices.ContainsFunc(l.inputs, holds)
}
