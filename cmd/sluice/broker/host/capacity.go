package host

import "github.com/sluicelog/sluice/kafkaproto/capacity"

// Limited is a Part with limits that fill over time.
type Limited interface {
	Capacity(capacity.Sink)
}

// Capacity reports the limits of all parts.
func (p *Parts) Capacity(sink capacity.Sink) {
	for _, s := range p.list() {
		if part, ok := s.Part.(Limited); ok {
			part.Capacity(sink)
		}
	}
}
