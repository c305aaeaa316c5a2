package console

import "github.com/sluicelog/sluice/cmd/sluice/ops/topics"

// guard returns what is known about the changes that a topic accepts. It asks once for each request and topic.
func (r *request) guard(topic string) (topics.Guard, error) {
	if g, known := r.guards[topic]; known {
		return g, nil
	}
	g, err := topics.LoadGuard(r.ctx, r.client, topic)
	if err != nil {
		return g, err
	}

	if r.guards == nil {
		r.guards = make(map[string]topics.Guard)
	}
	r.guards[topic] = g
	return g, nil
}

// require returns the reason why an action on a topic would be rejected.
func (r *request) require(topic string, a topics.Action) error {
	g, err := r.guard(topic)
	if err != nil {
		return err
	}
	return g.Check(a)
}

// offers reports whether a page may link to the dialog of an action.
func (r *request) offers(topic string, a topics.Action) bool {
	return !r.console.o.ReadOnly && r.require(topic, a) == nil
}

// hasKeyLookup is false for a view.
func (r *request) hasKeyLookup(topic string) bool {
	g, err := r.guard(topic)
	return err != nil || !g.IsView()
}

// topicActions links to the dialogs that a topic's heading offers.
func topicActions(r *request, d *topics.Detail) (links []link) {
	base := topicURL(d.Name)
	if d.ViewOf != "" {
		links = append(links, to("Source topic", topicURL(d.ViewOf)))
	}
	if d.Internal {
		return links
	}

	if r.offers(d.Name, topics.Trimming) {
		links = append(links, to("Trim", base+"/trim"), to("Purge", base+"/purge").as(danger))
	}
	if r.offers(d.Name, topics.Deleting) {
		links = append(links, to("Delete", base+"/delete").as(danger))
	}
	if !r.console.o.NoRecords && r.offers(d.Name, topics.Writing) {
		links = append(links, to("Produce record", base+"/produce").as(primary))
	}
	return links
}
