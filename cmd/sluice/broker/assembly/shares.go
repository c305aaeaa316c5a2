package assembly

import (
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
)

func openShares(b *Broker) shardedService {
	o := share.Options{
		Clock: b.o.Clock, Logger: b.o.Logger, Config: b.o.Config, Engine: b.Engine, Groups: b.API.Groups,
		Image: b.Controller.Image, Submit: b.Controller.Submit, Refresh: b.Controller.Refresh, CheckDeadLetters: b.API.Authorizer.CheckDeadLetters,
		Open: b.shardLogs(meta.ShareGroupState), Workers: b.o.workers(), MayFilter: b.API.Authorizer.MayFilter, OnLetterTopic: b.API.LetterTopicCreated,
		EnsureTopic: func() error { return b.EnsureInternalTopic(meta.ShareGroupState) }, Jobs: b.Store.Jobs(),
	}
	if b.peers != nil {
		o.Peers = b.Peers
	}
	if b.o.Simulation != nil {
		o.Ask = b.o.Simulation.Ask
	}
	s := share.New(o)
	b.API.Shares = s
	b.API.Groups.OnDeleteShareGroup(s.DeleteGroup)
	b.Controller.Subscribe(s.ImageChanged)
	return s
}
