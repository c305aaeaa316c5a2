package api

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// removeInvalidTLS removes the resources with invalid TLS, listener or cordon settings from cmd and returns their results.
func (b *Broker) removeInvalidTLS(cmd *meta.AlterConfigs) (rejected []meta.AlteredResource) {
	// Loading key material is expensive, so a request may ask for it only once.
	checked := map[int64]bool{}
	cmd.Resources = slices.DeleteFunc(slices.Clone(cmd.Resources), func(res meta.AlterResource) bool {
		id, err := strconv.ParseInt(res.Name, 10, 32)
		if res.Type != meta.ResourceBroker || err != nil || b.Node == nil {
			return false
		}
		if err = b.checkCordon(kafkaproto.NodeID(id), res.Ops); err == nil {
			err = b.checkTLSUpdate(id, res.Ops, cmd.Replace, checked[id])
		}
		if err != nil {
			rejected = append(rejected, meta.AlteredResource{Type: res.Type, Name: res.Name, Err: err})
		}
		checked[id] = true
		return err != nil
	})
	return rejected
}

// checkTLSUpdate validates a change of a broker's dynamic TLS and SASL settings. Only that broker can read the files, so the
// check runs before the command goes to the controller. The controller reports all other errors.
func (b *Broker) checkTLSUpdate(id int64, ops []meta.AlterOp, replace, repeated bool) error {
	old := maps.Clone(b.Controller.Image().BrokerConfig(strconv.FormatInt(id, 10)))
	maps.DeleteFunc(old, func(name, _ string) bool { return !isDynamicSecurity(name) })
	next := map[string]string{}
	if !replace {
		maps.Copy(next, old)
	}
	var set []string
	for _, op := range ops {
		switch {
		case !isDynamicSecurity(op.Name):
		case op.Value == nil || !replace && op.Op == meta.OpDelete:
			delete(next, op.Name)
		case replace || op.Op == meta.OpSet:
			next[op.Name], set = *op.Value, append(set, op.Name)
		default:
			return kafkaproto.Faultf(kerr.InvalidRequest, "%s supports only SET and DELETE", op.Name)
		}
	}
	self := b.Controller.NodeID()
	switch {
	case len(set) == 0 && maps.Equal(old, next):
		return nil
	case repeated:
		return kafkaproto.Faultf(kerr.InvalidRequest, "Each resource must appear at most once.")
	case kafkaproto.NodeID(id) != self && len(next) == 0:
		return nil // Any broker can revert another to its static settings, in case that one cannot start.
	case kafkaproto.NodeID(id) != self:
		return kafkaproto.Faultf(kerr.InvalidRequest, "Unexpected broker id, expected %d, but received %d", self, id)
	}
	next, err := config.CanonicalBroker(next, false)
	if err != nil {
		return err
	}
	if err := b.Node.ValidateTLS(next, set); err != nil {
		return kafkaproto.Faultf(kerr.InvalidRequest, "Invalid listener, TLS or SASL configuration: %v", err)
	}
	return nil
}

func isDynamicSecurity(name string) bool {
	key, ok := config.BrokerKey(name)
	return authn.IsDynamic(name) || ok && !key.ReadOnly() && !key.Inert && strings.HasPrefix(key.Name, "ssl.")
}
