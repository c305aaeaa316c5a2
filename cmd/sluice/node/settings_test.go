package node

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// settingScope is where a setting is changed.
type settingScope string

const (
	unchanged    settingScope = "unchanged" // the control: the effect must be absent
	topicScope   settingScope = "topic"
	brokerScope  settingScope = "broker"
	clusterScope settingScope = "cluster"
)

// settingChange is one way to change a setting at run time.
type settingChange struct {
	scope settingScope
	key   string
}

// dynamicSettings lists, from the registry, every way to change each setting that has an effect. A broker setting that
// is the default of a topic setting is listed under the topic setting's name.
func dynamicSettings() map[string][]settingChange {
	all, topicKeyOf := map[string][]settingChange{}, map[string]string{}
	for _, k := range config.TopicKeys() {
		if !k.Inert {
			all[k.Name] = []settingChange{{topicScope, k.Name}}
		}
		for _, a := range k.Aliases {
			topicKeyOf[a.Name] = k.Name
		}
	}
	for _, k := range config.BrokerKeys() {
		if k.Inert || k.ReadOnly() {
			continue
		}
		name := cmp.Or(topicKeyOf[k.Name], k.Name)
		all[name] = append(all[name], settingChange{brokerScope, k.Name})
		if k.Update == config.Anywhere {
			all[name] = append(all[name], settingChange{clusterScope, k.Name})
		}
	}
	return all
}

// apply sets the value for topic "t", for the given broker, or for the cluster.
func (c settingChange) apply(ctl *quorum.Controller, broker kafkaproto.NodeID, value string) error {
	res := meta.AlterResource{Type: meta.ResourceBroker, Ops: []meta.AlterOp{{Name: c.key, Value: &value}}}
	switch c.scope {
	case unchanged:
		return nil
	case topicScope:
		res.Type, res.Name = meta.ResourceTopic, "t"
	case brokerScope:
		res.Name = fmt.Sprint(broker)
	}
	out, err := quorum.Call[meta.AlterConfigsResult](ctl, meta.AlterConfigs{Resources: []meta.AlterResource{res}})
	if err != nil {
		return err
	}
	return out.Resources[0].Err
}

// TestDynamicSettings changes every dynamic setting, in each of its scopes, on brokers that are already serving, and
// checks that their behaviour changes. Each check also runs without the change, where it must see no effect.
// A setting that needs more than this rig offers is tested elsewhere: see coveredElsewhere.
func TestDynamicSettings(t *testing.T) {
	all, elsewhere := dynamicSettings(), coveredElsewhere(t)
	for name := range settingChecks {
		if all[name] == nil {
			t.Errorf("%s has a check but is not a dynamic setting", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		check, ok := settingChecks[name]
		if !ok {
			if !elsewhere[name] {
				t.Errorf("dynamic setting %s needs an entry in settingChecks, or a test with %q in its doc comment", name, coversPrefix+name+".")
			}
			continue
		}
		for _, change := range append(all[name], settingChange{unchanged, name}) {
			t.Run(fmt.Sprint(change.key, "/", change.scope), func(t *testing.T) {
				if got, want := check.run(t, change), change.scope != unchanged; got != want {
					t.Errorf("effect of %s=%s observed: %t, want %t", change.key, check.value, got, want)
				}
			})
		}
	}
}

// run applies the change and reports whether its effect is observed.
func (c *settingCheck) run(t *testing.T, change settingChange) (observed bool) {
	if c.listener {
		return limitsConnections(t, change, c.value)
	}
	if c.topic["compression.type"] == "zstd" {
		// A pooled zstd coder has a channel, which must not outlive its bubble. Two collections empty a sync.Pool.
		defer runtime.GC()
		defer runtime.GC()
	}
	synctest.Test(t, func(t *testing.T) {
		r := newSettingsRig(t, c)
		if c.before != nil {
			c.before(r)
		}
		var err error
		for _, b := range r.brokers {
			if id := b.Controller.NodeID(); c.onBroker == 0 || c.onBroker == id {
				err = errors.Join(err, change.apply(r.brokers[0].Controller, id, c.value))
			}
		}
		if c.immutable {
			observed = errors.Is(err, kerr.PolicyViolation)
			return
		}
		r.must(err)
		synctest.Wait()
		observed = c.effect(r)
	})
	return observed
}

// limitsConnections reports whether a running listener stops serving a second connection.
func limitsConnections(t *testing.T, change settingChange, value string) bool {
	n := running(t, t.TempDir())
	ping := func() error {
		c, err := kgo.NewClient(kgo.SeedBrokers(n.address()), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		_, err = kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), c.SeedBrokers()[0])
		return err
	}
	if err := errors.Join(ping(), change.apply(n.controller, n.controller.NodeID(), value)); err != nil {
		t.Fatal(err)
	}
	return ping() != nil
}

// TestClusterDefaultMinInSync sets min.insync.replicas=3 as a cluster default while a topic is in use. With one of three
// brokers down, acks=all must fail until the default is removed.
func TestClusterDefaultMinInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSettingsRig(t, &settingCheck{brokers: 3, replicas: 3})
		alter := func(op kmsg.IncrementalAlterConfigOp) {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Op: op, Value: new("3")}},
			}}
			resp, err := req.RequestWith(t.Context(), r.client.SeedBrokers()[0])
			r.must(err)
			r.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
		}
		alter(kmsg.IncrementalAlterConfigOpSet)
		r.write(keyed("three replicas", 1))
		if !needsThirdReplica(r) {
			t.Fatal("acks=all with two replicas did not fail with NOT_ENOUGH_REPLICAS")
		}
		alter(kmsg.IncrementalAlterConfigOpDelete)
		r.write(keyed("two replicas", 1))
	})
}
