package group

import "github.com/sluicelog/sluice/controller/coord"

// stepInput runs on the shard and replies to its ticket exactly once, possibly in a later step.
type stepInput func(m *Machine, to coord.Ticket)

func (stepInput) isInput() {}

// update runs step on the shard of a group, creating OffsetsTopic if necessary. It calls done once everything that the
// step wrote or read is committed.
func update[T any](s *Service, group string, step func(*Machine) (T, error), done func(T, error)) {
	submit(s.tell, group, step, done)
}

// query is update for a step that cannot create a group. It does not create OffsetsTopic.
func query[T any](s *Service, group string, step func(*Machine) (T, error), done func(T, error)) {
	submit(s.ask, group, step, done)
}

func submit[T any](send func(string, input, func(any, error)), group string, step func(*Machine) (T, error), done func(T, error)) {
	type result struct {
		value T
		err   error
	}
	send(group, stepInput(func(m *Machine, to coord.Ticket) {
		value, err := step(m)
		m.env.Out.Reply(to, result{value, err})
	}), func(out any, err error) {
		r, _ := out.(result)
		if err != nil {
			r = result{err: err}
		}
		done(r.value, r.err)
	})
}
