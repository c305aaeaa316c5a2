package restore

// State says whether a restore of a backup brings back all records that it held.
type State string

// The states of a backup.
const (
	Intact     State = "intact"
	Incomplete State = "incomplete" // some of its objects are deleted
	Unknown    State = "unknown"    // it is from before feature level 8, and does not state its uploads
	Unreadable State = "unreadable" // it is corrupt, or of a later release
)

// Listed describes a backup in the bucket.
type Listed struct {
	Backup
	State State `json:"state"`
	// IntactUntilMs is the earliest time at which the owner of the prefix may delete an intact backup or one of its objects.
	IntactUntilMs int64 `json:"intact_until_ms,omitempty"`
	// Lacking names up to ten topics of which an incomplete backup has lost records.
	Lacking []string `json:"lacking,omitempty"`
	// LackingHidden counts the further such topics that the client may not describe.
	LackingHidden int `json:"lacking_hidden,omitempty"`
}
