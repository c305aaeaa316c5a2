package share

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
)

// errAuthorDenied marks a failure whose text names a principal, which only the broker's log may show.
var errAuthorDenied = errors.New("the author of the dead-letter settings has lost access; see sluice acl authors, or " + config.CheckAuthorsKey)

// errCopyDenied is errAuthorDenied for an author who lacks only the permission to copy. No setting waives that.
var errCopyDenied = errors.New("the author of the dead-letter settings lacks Read permission on the consumed topic, which copies need")

// authorStop is an error of Options.CheckDeadLetters that knows its cause.
type authorStop interface {
	error
	LacksRead() bool
}

// checkAuthor fails if the author of the group's dead-letter settings may not write the letters of this partition.
func (p *partition) checkAuthor(image *meta.Image) error {
	if p.s.o.CheckDeadLetters == nil {
		return nil
	}

	err := p.s.o.CheckDeadLetters(image, p.key.Group, p.topic)
	if stop, ok := errors.AsType[authorStop](err); ok && stop.LacksRead() {
		return fmt.Errorf("%w (%w)", err, errCopyDenied)
	} else if err != nil {
		return fmt.Errorf("%w (%w)", err, errAuthorDenied)
	}
	return nil
}

var errFilterStopped = kafkaproto.Faultf(kerr.TopicAuthorizationFailed,
	"The author of share.filter may not delete from this topic, which has acked retention; see sluice acl authors, or %s.", config.CheckAuthorsKey)

// checkFilterAuthor fails while the group's filter may not skip records of this partition.
func (p *partition) checkFilterAuthor() error {
	if o := &p.s.o; p.rules.GroupFilter != "" && o.MayFilter != nil && !o.MayFilter(o.Image(), p.key.Group, p.topic) {
		return errFilterStopped
	}
	return nil
}

// Topics returns the sorted names of the topics in which a group has a position. Any broker can call it.
func (s *Service) Topics(group string, done func([]string, error)) {
	if s.o.Image().Topic(meta.ShareGroupState) == nil {
		done(nil, nil)
		return
	}
	s.list(group, nil, func(entries []state.Entry, err error) {
		var names []string
		for _, e := range entries {
			if t := s.o.Image().TopicByID(e.ID.Topic); t != nil {
				names = append(names, t.Name)
			}
		}
		slices.Sort(names)
		done(slices.Compact(names), err)
	})
}
