// Package tiering copies the partitions that this broker leads to the object store, and deletes the objects that they
// no longer need. Package bucket gives the layout and the invariants B1 to B8.
//
//	Service   one loop polls the led partitions, and queues those with a due step for a bounded pool
//	machine   the pure state of one partition in one term: chooses the next step, and builds each manifest
//	job       performs steps: store requests with deadlines, reads of the local log, commits of the pointer
//	Confirmer on every replica, reads the committed manifest, and supplies the records of its bad objects
//
// A leader makes one change at a time: it puts objects, puts a manifest, and commits the pointer. Appends, merges,
// expiry, repair, renewals and disabling differ only in the manifest.
//
// Invariants:
//
//	T1  Every attempt has a new name, above all names that the term has used or listed (B1).
//	T2  A term continues from the newest manifest in the bucket, or from the committed one (B2).
//	T3  A sweep needs a manifest that was committed in its own term. It deletes only names that sort before that
//	    manifest and are not in it. Every later leader lists that manifest or a successor, so by B2 it never needs
//	    such a name, however late the deletion arrives (B5).
//	T4  A commit with an unknown outcome is repeated before any other step.
//	T5  A backup's first manifest comes from one leader's log, with its cleaner paused. It reaches the offset at which
//	    that leader saw cleaning stopped, because any replica may have cleaned up to there (B8).
//	T6  An idle partition holds no manifest, goroutine or timer, and proposes nothing.
//	T7  A leader keeps its uploaded segments while it has a reason to doubt the objects.
//	T8  A replica deletes or omits only records of a committed manifest that its broker has read since it last gained
//	    the ownership, and none once it has found the committed manifest missing or corrupt. On a low disk, the
//	    newest manifest that covers the same records takes its place. A replica that returns obeys that manifest's marks too.
//	T9  A leader marks the bad objects that it cannot repair at once in the manifest. Every replica then keeps their
//	    records, and uploads them as objects that no manifest names. The leader copies those under names of its own.
//	T10 A lost manifest is replaced from the log, the cache or the objects, with gaps for the offsets that they lack. Only
//	    this is exempt from B2. No data object is deleted while the manifest has a newer one that is bad, or a newer gap.
//	    It is never rebuilt from objects that lack a retained record, because they may be of different compactions.
//	T11 A reassignment removes a replica only once it has reported that it has uploaded what it has of the bad objects.
//	T12 A renewal splits no committed transaction that the cleaner may have seen. A restore would abort it, and the values
//	    that it replaced are gone.
//	T13 The objects of a backup never become those of a tiered log. They may have values whose tombstones the log has lost.
//	T14 Replicas may have compacted differently before the log became tiered. A leader therefore renews all objects instead
//	    of adding a part of its compacted segments, and no other object replaces one among compacted records (B8).
//	T15 Garbage stays for the delete delay after the commit of a manifest that omits it. A leader times its own commits.
//	    For earlier ones it relies on the manifest that a backup of that age states, and T3 applies as well.
//	    A rebuild therefore copies the objects that are garbage of the newest readable manifest.
//	T16 A leader deletes nothing while a restore reads its topic's objects. It refreshes its metadata before a sweep, so a
//	    restore or a longer delay that was committed earlier applies.
//
// Gaps, the uploads of T9 and the reports need feature level 7. Backups state manifests from level 8.
//
// Service.mu is never held during a request, a disk read or a commit (B6).
//
// Goroutines: a loop, one that reads expiries, and at most storeWorkers+markWorkers jobs. A Confirmer has a loop and
// storeWorkers more, and one for each replica that waits for a snapshot.
// Close cancels them.
package tiering
