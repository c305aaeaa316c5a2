package mirror

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// preview runs the steps of create or alter on a private copy of the metadata.
func (s *Service) preview(ctx context.Context, actor audit.Actor, req *mirrors.Request, current meta.Mirror) (none mirrors.Status, err error) {
	env := *s.o
	env.Audit, env.Logger, env.EnsureTopic = nil, slog.New(slog.DiscardHandler), func(string) error { return nil }
	draft := &Service{o: &env, draft: true, vanished: s.vanished}
	draft.image.Store(s.image.Load())
	m, err := draft.configure(ctx, actor, req, current)
	if err != nil {
		return none, err
	}
	r := draft.newRunner(m)
	if r.source, err = connect(s.o.Network, s.vanished, m.Name, m.Source); err != nil {
		return none, err
	}
	defer r.source.Close()
	o := draft.observe(m, nil, r.syncMetadata(ctx, m, 0))
	status, img := statusOf(m, o, gapsOf(o, nil)), draft.image.Load()
	status.Planned = make(map[string]int)
	for _, t := range topicsOf(img, m.Name) {
		status.Planned[t.Name] = len(t.Partitions)
	}
	return status, cmp.Or(ctx.Err(), s.checkLimits(img, m.Name))
}

// submitToDraft executes a command as the active controller would.
func (s *Service) submitToDraft(ctx context.Context, cmd meta.Command) (meta.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	img := s.image.Load()
	records, result, err := img.Execute(cmd, meta.Env{Static: s.o.Config.Static(), Node: s.o.Controller.NodeID()})
	if err == nil {
		img, err = img.Apply(records...)
	}
	if err != nil {
		return nil, err
	}
	s.image.Store(img)
	return result, nil
}
