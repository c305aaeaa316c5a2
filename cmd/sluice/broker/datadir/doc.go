// Package datadir has the rules by which the broker and the offline commands use a data directory: its owner, the modes
// of its files, the mount that it needs, and one descriptor for all access.
//
// A start judges the directory in this order. Steps 1 to 3 write nothing.
//
//	   check                                    where                              result
//	1  which directory; Kafka's data in it      cli/internal/startup               a choice, or a refusal in a container
//	2  storage that does not last               features/volumes.Survey            a warning; a refusal for systemd's private /tmp
//	3  root in another user's directory         CheckRoot                          a refusal if that user's broker uses it
//	   a mount of /etc/fstab is missing         CheckMounts                        a refusal if unused, else a warning
//	4  create and open it                       node/directories.go, vfs.OSFS.Pin  one descriptor from here on
//	   a broker runs there without LOCK         IsServed                           a refusal; else MarkServed follows
//	   wal/ is on another volume                node/directories.go                the write-ahead log is off
//	5  the cluster's and the node's id          quorum.Check                       a refusal
//	   the pairing with sluice.wal.dir          store.Options.CheckWALDir          a refusal
//	   sluice.format is missing or newer        store.Options.CheckDir             a refusal
//	6  another process holds LOCK               store.Open                         a refusal; else RecordUser follows
//	7  each second, and before a new file name  vfs.OSFS.CheckPin                  an exit if the path leads elsewhere
//
// startup.Mark applies step 3 earlier, because it creates the first file of a new directory. Steps 2 to 4 read the mount
// table through host/mounts. The offline commands apply CheckOwner or CheckRoot, then Open, and Dir.Check before they
// report success.
//
// The package starts no goroutines.
package datadir
