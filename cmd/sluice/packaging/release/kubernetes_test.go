//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// helm starts a Helm command. The pods run only while the test waits in until.
func (k *kubelet) helm(args ...string) *process {
	return k.spawn("helm", k.command(slices.Concat([]string{"helm", args[0], "--timeout=10m"}, args[1:])...))
}

// finish waits for a command, and checks its result.
func (k *kubelet) finish(p *process, succeeds bool) string {
	k.t.Helper()
	if k.until("helm exits", p.exited); p.ProcessState.Success() != succeeds {
		k.t.Fatalf("%s: %s\n%s", p, p.ProcessState, p.output())
	}
	return p.output()
}

func (k *kubelet) upgrade(release string, args ...string) *process {
	return k.helm(append([]string{"upgrade", release, artifact(k.t, ".tgz"), "--reuse-values"}, args...)...)
}

// awaitOutput waits until the output of a pod or job ends with a line that contains text.
func (k *kubelet) awaitOutput(name, text string) {
	k.t.Helper()
	k.until(name+" prints "+text, func() bool {
		p := k.latest[name]
		if p == nil || p.process == nil {
			return false
		}
		lines := strings.Split(strings.TrimSpace(p.process.output()), "\n")
		return strings.Contains(lines[len(lines)-1], text)
	})
}

func (k *kubelet) uids(names ...string) (all []string) {
	for _, name := range names {
		all = append(all, k.latest[name].Metadata.UID)
	}
	return all
}

// crash kills a pod's broker, and keeps it down until the test deletes it from held.
func (k *kubelet) crash(name string) {
	k.held[name] = struct{}{}
	k.latest[name].process.kill()
	k.sync()
}

func (k *kubelet) createSecret(name string, data map[string]string) {
	encoded, err := json.Marshal(data)
	check(k.t, err)
	k.must("POST", namespaced+"/secrets", fmt.Sprintf(`{"metadata": {"name": %q}, "stringData": %s}`, name, encoded), nil)
}

// TestKubernetes installs and upgrades the chart with Helm. Its first four steps build on each other. SLUICE_CHART_STEP selects steps.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	newKubelet(t, time.Second).runSteps([]chartStep{ // With TLS, each of the many restarts waits for the cache.
		{"install", install}, {"upgrade with a broker down", upgradeWithBrokerDown}, {"scale down", scaleDown},
		{"grow volumes", growVolumes}, {"upgrade from 0.2", upgradeReleasedChart}, {"dedicated controllers", dedicatedControllers},
		{"change security", changeSecurity},
	})
}

type chartStep struct {
	name string
	run  func(*kubelet)
}

func (k *kubelet) runSteps(steps []chartStep) {
	for _, step := range steps {
		if only := os.Getenv("SLUICE_CHART_STEP"); only != "" && !strings.Contains(only, step.name) {
			continue
		}
		began := time.Now()
		step.run(k)
		k.t.Logf("%s took %s", step.name, time.Since(began).Round(time.Second))
	}
}

const zone = "topology.kubernetes.io/zone"

func install(k *kubelet) {
	for i, labels := range []string{`"%s": "zone-a"`, `"%s": "zone-b"`, `"%s": "zone-c"`, `"other.%s": "zone-c"`} {
		k.must("POST", "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "node-%d", "labels": {`+labels+`}}}`, i, zone), nil)
	}
	external := tlsSecret(k.t).Data
	k.createSecret("tls", tlsSecret(k.t).Data)
	k.createSecret("external", external)
	k.createSecret("admin", map[string]string{"password": "the password"})
	helm := k.helm("install", "sluice", artifact(k.t, ".tgz"), withTLS, withSASL, withNodePorts, withHTTP, withPodValues,
		"--set=image.repository=sluice,replicas=4,minReadySeconds=0,external.tlsSecret=external,rackLabel="+zone)
	k.awaitOutput("sluice-3", "node node-3 has no label "+zone)
	k.must("PATCH", "/api/v1/nodes/node-3", fmt.Sprintf(`{"metadata": {"labels": {%q: "zone-d"}}}`, zone), nil)
	k.finish(helm, true)

	first := k.latest["sluice-0"].host
	first.run("sluice", "cluster", "wait", "--nodes=4", "--healthy", "--timeout=2m")
	first.roundTrip()
	contains(k.t, first.run("sluice", "cluster", "status", "--timeout=1m"), "zone-a", "zone-b", "zone-c", "zone-d")
	contains(k.t, first.run("sluice", "config", "get", "broker", "2", "advertised.listeners", "--timeout=1m"), "EXTERNAL://127.0.0.1:31092")
	var service struct {
		Spec struct{ Ports []struct{ NodePort int } }
	}
	if k.must("GET", namespaced+"/services/sluice-external-2", "", &service); service.Spec.Ports[0].NodePort != 31092 {
		k.t.Errorf("broker 2 has the node port %d", service.Spec.Ports[0].NodePort)
	}
	contains(k.t, k.run("openssl", "s_client", "-connect", first.address+":9094"), strings.TrimSpace(external["tls.crt"]))
	for port, path := range map[string]string{"8080": "/api/v1/topics", "8081": "/subjects"} {
		get := []string{"curl", "-ksSo/dev/null", "-w%{http_code}", "-HHost: sluice-console", "https://" + first.address + ":" + port + path}
		if got := k.run(get...) + k.run(append(get, "-uadmin:the password")...); got != "401200" {
			k.t.Errorf("port %s responds with %s without and with a login", port, got)
		}
	}
}

func upgradeWithBrokerDown(k *kubelet) {
	before := k.uids("sluice-0", "sluice-1", "sluice-2", "sluice-3")
	k.crash("sluice-0")
	helm := k.upgrade("sluice", `--set=config.num\.partitions=2`)
	k.until("the pod that is down is replaced", func() bool { return k.uids("sluice-0")[0] != before[0] })
	k.awaitOutput("sluice-roll", "sluice-0 is not ready")

	// A broker that fails during the restarts stops them too.
	k.held["sluice-3"] = struct{}{}
	delete(k.held, "sluice-0")
	k.until("sluice-3 is replaced", func() bool { return k.uids("sluice-3")[0] != before[3] })
	k.crash("sluice-0")
	delete(k.held, "sluice-3")
	k.until("sluice-3 is ready", func() bool { return k.latest["sluice-3"].ready })
	k.awaitOutput("sluice-roll", "sluice-0 is not ready")
	if !slices.Equal(k.uids("sluice-1", "sluice-2"), before[1:3]) {
		k.t.Error("a healthy broker was restarted")
	}
	delete(k.held, "sluice-0")
	k.finish(helm, true)
	for i, uid := range k.uids("sluice-0", "sluice-1", "sluice-2", "sluice-3") {
		if uid == before[i] {
			k.t.Errorf("sluice-%d was not restarted", i)
		}
	}
	k.latest["sluice-1"].host.consume()
}

func scaleDown(k *kubelet) {
	before, first := k.uids("sluice-0", "sluice-1", "sluice-2"), k.latest["sluice-0"].host
	first.run("sluice", "topic", "create", "wide", "-p4", "-r3", "--timeout=1m")
	k.finish(k.upgrade("sluice", "--set=replicas=1"), false)
	contains(k.t, k.latest["sluice-check-scale"].process.output(), "broker 1 has replicas", "sluice cluster drain 3 --wait")
	contains(k.t, k.finish(k.upgrade("sluice", "--set=tls.enabled=false,external.tlsSecret="), false), "tls.enabled cannot change")

	first.run("sluice", "cluster", "drain", "3", "--wait", "--timeout=3m")
	k.finish(k.upgrade("sluice", "--set=replicas=3"), true)
	if k.latest["sluice-3"].running() || !slices.Equal(k.uids("sluice-0", "sluice-1", "sluice-2"), before) {
		k.t.Error("only the drained broker must stop")
	}
	delete(k.latest, "sluice-3")
	first.await("sluice", "cluster", "remove", "3")
	first.run("sluice", "cluster", "wait", "--healthy", "--timeout=2m")
	first.consume()
}

func growVolumes(k *kubelet) {
	before := k.uids("sluice-0", "sluice-1", "sluice-2")
	contains(k.t, k.finish(k.upgrade("sluice", "--set=storage.size=50Gi"), false), "kubectl delete statefulset sluice --cascade=orphan")
	k.must("DELETE", brokerSet, `{"propagationPolicy": "Orphan"}`, nil)
	k.awaitDeletion(brokerSet)
	if k.finish(k.upgrade("sluice", "--set=storage.size=50Gi"), true); !slices.Equal(k.uids("sluice-0", "sluice-1", "sluice-2"), before) {
		k.t.Error("growing the volumes has restarted a broker")
	}
}

func dedicatedControllers(k *kubelet) {
	const name = "split-sluice"
	pods := []string{name + "-0", name + "-controller-0", name + "-controller-1", name + "-controller-2"}
	k.finish(k.helm("install", name, artifact(k.t, ".tgz"), quickPods, allowAnonymous, "--set=replicas=1,controllers.replicas=3"), true)
	k.latest[pods[0]].host.roundTrip()
	before := k.uids(pods...)
	k.finish(k.upgrade(name, "--set=controllers.replicas=0"), false)
	contains(k.t, k.latest[name+"-check-scale"].process.output(), "controllers.replicas cannot change from 3 to 0")
	k.finish(k.upgrade(name, "--set=podLabels.team=a"), true)
	for i, uid := range k.uids(pods...) {
		if uid == before[i] {
			k.t.Errorf("%s was not restarted", pods[i])
		}
	}
	k.latest[pods[0]].host.consume()
}

// changeSecurity starts from the chart of 0.5, whose ConfigMap has a fixed name, and follows the manual.
func changeSecurity(k *kubelet) {
	const name, values = "safe-sluice", "--set=image.repository=sluice,minReadySeconds=0,peer.existingSecret=first"
	pods, dir := []string{name + "-0", name + "-1", name + "-2"}, k.t.TempDir()
	tool(k.t, "sh", "-ec", `git -C "$0" archive a64e3349:cmd/sluice/packaging/chart | tar -x -C "$1"`, checkout.root, dir)
	k.createSecret("first", map[string]string{"secret": strings.Repeat("1", 32)})
	k.createSecret("second", map[string]string{"secret": strings.Repeat("2", 32)})
	k.createSecret("safe-tls", tlsSecret(k.t, "*.test.svc.cluster.local").Data)
	k.createSecret("safe-admin", map[string]string{"password": "the password"})
	k.finish(k.helm("install", name, dir, values, `--set=config.ssl\.key\.password=unused`), true)
	k.latest[pods[0]].host.roundTrip()
	replacesAll := func(helm func() *process) {
		before := k.uids(pods...)
		k.finish(helm(), true)
		if slices.ContainsFunc(k.uids(pods...), func(uid string) bool { return slices.Contains(before, uid) }) {
			k.t.Fatal("a pod was not replaced")
		}
	}

	// An outdated pod starts again with its own configuration.
	k.finish(k.helm("upgrade", name, artifact(k.t, ".tgz"), values, "--set=peer.existingSecret=second,peer.previousSecret=first",
		withoutPolicy, "--no-hooks"), true)
	k.crash(pods[0])
	delete(k.held, pods[0])
	k.until("the outdated pod is ready", func() bool { return k.latest[pods[0]].ready })

	replacesAll(func() *process { return k.upgrade(name) })
	replacesAll(func() *process { return k.upgrade(name, "--set=peer.previousSecret=") })
	replacesAll(func() *process { return k.helm("rollback", name) })
	replacesAll(func() *process {
		return k.upgrade(name, "--set=peer.previousSecret=,tls.enabled=true,tls.existingSecret=safe-tls,peer.allowPlaintext=true")
	})
	replacesAll(func() *process {
		return k.upgrade(name, "--set=peer.allowPlaintext=false,sasl.enabled=true,sasl.existingSecret=safe-admin")
	})
	contains(k.t, k.latest[pods[0]].host.run("sluice", "cluster", "status", "--timeout=1m"), name+"-2."+name+"-brokers.test.")
	replacesAll(func() *process { return k.upgrade(name, "--set=service.perBroker=true") })
	contains(k.t, k.latest[pods[0]].host.run("sluice", "cluster", "status", "--timeout=1m"), name+"-broker-2.test.")
	k.latest[pods[0]].host.consume()
	if m := k.mountable(k.host); m["ConfigMap/"+name].Data != nil || m["Secret/"+name+"-secret-config"].Data != nil {
		k.t.Error("a configuration that no pod mounts remains")
	}
}

// upgradeReleasedChart checks that the API server accepts the change from the chart of 0.2. Its pod never starts.
func upgradeReleasedChart(k *kubelet) {
	dir := k.t.TempDir()
	tool(k.t, "sh", "-ec", `git -C "$0" archive 1348085:cmd/sluice/packaging/chart | tar -x -C "$1"`, checkout.root, dir)
	k.held["old-sluice-0"] = struct{}{}
	const values = "--set=image.repository=sluice,replicas=1"
	k.finish(k.helm("install", "old", dir, values), true)
	k.finish(k.helm("upgrade", "old", artifact(k.t, ".tgz"), values, withoutPolicy, "--no-hooks", "--server-side=false"), true)
	k.finish(k.helm("rollback", "old", "--server-side=false"), true)
	var set struct {
		Spec struct{ UpdateStrategy struct{ Type string } }
	}
	if k.must("GET", "/apis/apps/v1/namespaces/test/statefulsets/old-sluice", "", &set); set.Spec.UpdateStrategy.Type != "RollingUpdate" {
		k.t.Errorf("after the rollback, the update strategy is %s", set.Spec.UpdateStrategy.Type)
	}
}
