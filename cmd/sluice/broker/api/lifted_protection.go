package api

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// watchProtection must be called before a change is submitted. Its result warns of each protection that the change has
// lifted by removing the setting. A tool that removes every setting that its file lacks does so without a user's decision.
func (r *Request) watchProtection(cmd meta.AlterConfigs) (warn func([]meta.AlteredResource)) {
	removes := func(op meta.AlterOp) bool { return op.Name == config.ProtectionKey && op.Op == meta.OpDelete }
	watched := make(map[meta.AlteredResource]bool)
	for _, res := range cmd.Resources {
		if !cmd.ValidateOnly && slices.ContainsFunc(res.Ops, removes) && r.broker.protects(res.Type, res.Name) {
			watched[meta.AlteredResource{Type: res.Type, Name: res.Name}] = true
		}
	}

	return func(altered []meta.AlteredResource) {
		for _, a := range altered {
			if a.Err != nil || !watched[a] || r.broker.protects(a.Type, a.Name) {
				continue
			}

			resource := "all topics without a value of their own"
			if a.Type == meta.ResourceTopic {
				resource = "Topic:" + a.Name
			}
			actor := r.actor()
			r.broker.Log.Warn("a client removed "+config.ProtectionKey+", which lifts the protection",
				"client_id", actor.ClientID, "principal", actor.Principal.String(), "address", addressText(actor.Addr), "resource", resource,
				"remedy", "if a tool manages these settings, add "+config.ProtectionKey+"=true to its file")
		}
	}
}

// protects reports whether a topic is protected, or the cluster-wide default is on.
func (b *Broker) protects(kind meta.ResourceType, name string) bool {
	img := b.Controller.Image()
	if kind == meta.ResourceBroker {
		return img.Protects(b.Config.Static(), nil)
	}

	t := img.Topic(name)
	return kind == meta.ResourceTopic && t != nil && img.Protects(b.Config.Static(), t.Config)
}
