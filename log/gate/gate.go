package gate

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"path"
	"sync/atomic"

	"github.com/sluicelog/sluice/log/vfs"
)

// ErrRejected is in the chain of every error with which the gate rejects a deletion.
var ErrRejected = errors.New("deletion rejected")

var (
	errUnconfirmed = errors.New("the settings are unconfirmed after a loss of metadata")
	errStale       = errors.New("this broker has not confirmed its metadata with the controller lately")
	errSource      = errors.New("the source of the mirror has not confirmed the setting lately")
)

// Gate is the gate of one broker. A nil Gate checks evidence, takes the settings as confirmed and reports nothing.
type Gate struct {
	log         *slog.Logger
	unconfirmed func() bool
	current     func() bool // nil if this broker's metadata cannot be outdated
	source      atomic.Pointer[func(topic string) bool]
	passed      [kinds]atomic.Int64
}

// New returns a gate that rejects every Rule while unconfirmed returns true. That function must not block.
func New(log *slog.Logger, unconfirmed func() bool) *Gate {
	return &Gate{log: log, unconfirmed: unconfirmed}
}

// RequireCurrent makes the gate also reject every Rule while current returns false. That function must not block.
// Call RequireCurrent before the gate is used.
func (g *Gate) RequireCurrent(current func() bool) { g.current = current }

// RequireSource sets the check of MirroredRule, which must not block. Until then the gate rejects those rules.
func (g *Gate) RequireSource(confirmed func(topic string) bool) {
	if g != nil {
		g.source.Store(&confirmed)
	}
}

// MirroredRule is a Rule whose setting a mirror copies. It holds only if the source has lately confirmed the topic's settings.
func (g *Gate) MirroredRule(setting, topic string) Reason {
	why := Rule(setting)
	if g == nil {
		return why
	}
	if confirmed := g.source.Load(); confirmed == nil || !(*confirmed)(topic) {
		why.defect = errSource
	}
	return why
}

// Unconfirmed reports whether every Rule waits for the operator.
func (g *Gate) Unconfirmed() bool { return g != nil && g.unconfirmed() }

// Allows reports whether Pass would accept a reason now. It lets a caller skip the work that leads up to a deletion.
func (g *Gate) Allows(why Reason) bool { return g.objection(why) == nil }

func (g *Gate) objection(why Reason) error {
	switch {
	case why.kind == none || why.source == "":
		return errNoReason
	case why.kind == rule && g != nil && g.current != nil && !g.current(): // first, because a renewal can bring the mark
		return errStale
	case why.kind == rule && g.Unconfirmed():
		return errUnconfirmed
	}
	return why.defect
}

// Pass runs remove, which deletes what, unless it rejects the reason.
func (g *Gate) Pass(what string, why Reason, remove func() error) error {
	if err := g.objection(why); err != nil {
		return fmt.Errorf("%w: %s, for the reason %s: %w", ErrRejected, what, why, err)
	}
	if g != nil && why.setting != "" { // first, because remove may only propose the deletion
		g.log.Info("deleting records", "what", what, "setting", why.setting)
	}
	err := remove()
	if err == nil && g != nil {
		g.passed[why.kind].Add(1)
		g.log.Debug("deleted records", "what", what, "reason", why.String())
	}
	return err
}

// Passed yields the number of completed deletions for each kind of reason.
func (g *Gate) Passed() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for k := rule; g != nil && k < kinds; k++ {
			if !yield(kindNames[k], g.passed[k].Load()) {
				return
			}
		}
	}
}

// RemoveDerived removes a file that holds no records, if it exists. It rejects the name of a segment.
func RemoveDerived(fsys vfs.FS, name string) error {
	if path.Ext(name) == ".log" {
		return fmt.Errorf("%w: %s is a segment", ErrRejected, name)
	}
	if err := fsys.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
