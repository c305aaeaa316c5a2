package erasure

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

const (
	inCopy   = "restored copy"
	inOrigin = "source of this copy"
)

// isRelated reports whether the topic has one of some names, or was restored from a topic that had.
func (p *page) isRelated(names ...string) bool {
	own := p.env.Controller.Image().TopicRestore(p.topic.Name)
	return slices.ContainsFunc(names, func(name string) bool {
		return name == p.topic.Name || (own != nil && slices.Contains(own.Origins, name))
	})
}

// isCopy reports whether another topic was restored from this one, or from the same origin.
func (p *page) isCopy(img *meta.Image, t *meta.Topic) bool {
	r := img.TopicRestore(t.Name)
	return t.ID != p.topic.ID && r != nil && p.isRelated(r.Origins...)
}

// isOrigin reports whether this topic was restored from another one, or from an earlier one with that name.
func (p *page) isOrigin(t *meta.Topic) bool { return t.ID != p.topic.ID && p.isRelated(t.Name) }

// sharesRecords reports whether a restore of another topic could bring back this one's records.
func (p *page) sharesRecords(img *meta.Image, t *meta.Topic) bool {
	return p.isCopy(img, t) || p.isOrigin(t)
}

// label returns the words for another topic in a finding for an administrator.
func (p *page) label(topic string) string {
	if !p.MayDescribe(topic) {
		return "a topic that you may not describe"
	}
	return "topic " + topic
}

// noteRestores adds the copies that a search of objects cannot clear. Only an administrator learns their names.
func (p *page) noteRestores() {
	img := p.env.Controller.Image()
	for _, r := range img.RunningTopicRestores() {
		switch {
		case !p.isRelated(r.Origins...):
		case p.Administrator:
			p.doubt(0, inCopy, p.label(r.Name)+" is being restored from these records; wait, or cancel that")
		default:
			p.doubt(0, inCopy, "a restore of these records is running")
		}
	}

	for t := range img.Topics() {
		switch tiered := t.Config[config.RemoteEnableKey] == "true"; {
		case p.isOrigin(t) && tiered && !p.Administrator:
			p.add(needsAction(0, inOrigin, needsAlter))
		case !p.isCopy(img, t):
		case !p.Administrator:
			p.add(needsAction(0, "restored copies", needsAlter))
		case !tiered:
			p.add(needsAction(0, inCopy, p.label(t.Name)+" is searched only while it is tiered; tier it, or delete it"))
		}
	}
}

// searchCopy reports false for an object that belongs to no topic and no running restore.
func (p *page) searchCopy(ctx context.Context, o object) bool {
	img := p.env.Controller.Image()
	t := img.TopicByID(o.where.Topic)
	if t == nil {
		r := img.RestoreUsing(o.where.Topic)
		return r != nil && r.ID == o.where.Topic
	}
	if !p.Administrator || !p.sharesRecords(img, t) || !p.due(ctx, 0, ownerlessStep+o.Key) {
		return true
	}

	p.hadObjects = true
	place := inCopy
	if p.isOrigin(t) {
		place = inOrigin
	}

	s := scan{page: p, like: needsAction(0, place, "erase the key in "+p.label(t.Name)+" too, or delete that topic"), foreign: true}
	err := remote.ScanItem(ctx, p.Objects, o.where, o.name, o.Size, s.visitor(ctx))
	if errors.Is(err, bucket.ErrNotFound) { // Its records may be in a later object, which the next page lists.
		p.result.Next = p.last
	} else if err != nil {
		p.doubt(0, place, p.label(t.Name)+": "+err.Error())
	}
	return true
}
