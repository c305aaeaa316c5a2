//go:build linux

package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// operatedPods has a pod that is no seed.
var operatedPods = []string{"sluice-0", "sluice-1", "sluice-2", "sluice-3"}

// TestKubernetesOperations follows one release behind name servers that cache as CoreDNS does. SLUICE_CHART_STEP selects steps.
func TestKubernetesOperations(t *testing.T) {
	t.Parallel()
	newKubelet(t, 30*time.Second).runSteps([]chartStep{
		{"upgrade under load", upgradeUnderLoad}, {"sidecar", keepServicesBehindSidecar},
		{"bad upgrades", badUpgrades}, {"port forward", portForward}, {"lose a majority", loseMajority},
	})
}

// TestKubernetesAddressChangeWithTLS opts in to a Service for each broker, as the manual says.
func TestKubernetesAddressChangeWithTLS(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, 30*time.Second)
	secret := tlsSecret(t, "*.test.svc.cluster.local").Data
	k.createSecret("tls", secret)

	ca, kcatConfig := k.dir+"/brokers.crt", k.dir+"/kcat.conf"
	write(t, ca, secret["ca.crt"])
	write(t, kcatConfig, "security.protocol=ssl\nssl.ca.location="+ca+"\n")
	k.clientEnv = []string{"DRILL_TLS=1", "SSL_CERT_FILE=" + ca, "KCAT_CONFIG=" + kcatConfig}

	k.installOnce(artifact(t, ".tgz"), withTLS)
	k.underLoad("change", func() { k.finish(k.upgrade("sluice", "--set=service.perBroker=true"), true) })

	// Until a starting broker has read its metadata, it calls the addresses with which the cluster was bootstrapped.
	k.upgradeWithoutStaleDials("clients")
}

// installOnce installs a chart, unless an earlier step has.
func (k *kubelet) installOnce(chart string, values ...string) {
	if k.latest["sluice-0"] == nil {
		args := []string{"install", "sluice", chart, `--set=image.repository=sluice,replicas=4,minReadySeconds=5,config.log\.retention\.hours=168`}
		if chart == artifact(k.t, ".tgz") { // Earlier charts reject the value.
			args = append(args, allowAnonymous)
		}
		k.finish(k.helm(append(args, values...)...), true)
		k.latest["sluice-0"].host.roundTrip()
	}
}

// TestKubernetesAddressChange goes from the chart of 0.11 to a Service for each broker, back, and there again.
func TestKubernetesAddressChange(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, 30*time.Second)
	dir := k.t.TempDir()
	tool(k.t, "sh", "-ec", `git -C "$0" archive 21fbca5b:cmd/sluice/packaging/chart | tar -x -C "$1"`, checkout.root, dir)
	k.installOnce(dir)
	advertises := func(host string) {
		contains(k.t, k.latest["sluice-0"].host.run("sluice", "cluster", "status", "--timeout=1m"), host+".test.svc.cluster.local:9092")
	}
	upgrade := func() {
		k.finish(k.helm("upgrade", "sluice", artifact(k.t, ".tgz"), "--reset-then-reuse-values", withoutPolicy), true)
	}

	k.underLoad("change", upgrade)
	advertises("sluice-broker-3")
	k.underLoad("rollback", func() { k.finish(k.helm("rollback", "sluice"), true) })
	advertises("sluice-3.sluice-brokers")
	upgrade()
	advertises("sluice-broker-3")
}

// upgradeUnderLoad requires that neither a client nor a broker ever calls the address of a deleted pod.
func upgradeUnderLoad(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"))
	k.upgradeWithoutStaleDials("clients", "brokers")
}

func (k *kubelet) upgradeWithoutStaleDials(callers ...string) {
	before := k.uids(operatedPods...)
	k.underLoad("upgrade", func() {
		k.run("nft", "reset counters")
		k.finish(k.upgrade("sluice", "--set=podLabels.round=second"), true)
	})

	for _, caller := range callers {
		if n := k.staleDials(caller); n != "0" {
			k.t.Errorf("%s attempts of %s to connect went to deleted pods", n, caller)
		}
	}
	if slices.ContainsFunc(k.uids(operatedPods...), func(uid string) bool { return slices.Contains(before, uid) }) {
		k.t.Error("a pod was not replaced")
	}
}

// keepServicesBehindSidecar renders the chart beside a pod whose second container advertises its Service.
func keepServicesBehindSidecar(k *kubelet) {
	const namespace = "/api/v1/namespaces/mesh"
	k.must("POST", "/api/v1/namespaces", `{"metadata": {"name": "mesh"}}`, nil)
	eventually(k.t, func() error { return k.call("GET", namespace+"/serviceaccounts/default", "", nil) })
	k.must("POST", namespace+"/pods", `{"metadata": {"name": "sluice-0", "labels": {"app.kubernetes.io/instance": "sluice"}},
		"spec": {"containers": [{"name": "proxy", "image": "proxy"}, {"name": "sluice", "image": "sluice", "env": [
			{"name": "KAFKA_ADVERTISED_LISTENERS", "value": "CLIENT://sluice-broker-$(POD_INDEX).mesh.svc.cluster.local:9092"}]}]}}`, nil)

	helm := k.helm("template", "sluice", artifact(k.t, ".tgz"), "-nmesh", "--dry-run=server", allowAnonymous,
		"--set=image.repository=sluice,service.perBroker=false")
	contains(k.t, k.finish(helm, true), "name: sluice-broker-0\n")
}

func badUpgrades(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"))
	const bad, good = `--set=config.log\.retention\.hours=abc`, `--set=config.log\.retention\.hours=168`
	template := func() string {
		var set object
		k.must("GET", "/apis/apps/v1/namespaces/test/statefulsets/sluice", "", &set)
		return string(set.Spec.Template)
	}

	before := template()
	k.finish(k.upgrade("sluice", bad), false)
	contains(k.t, k.latest["sluice-check-config"].process.output(), "log.retention.hours", "a broker would not start")
	if template() != before {
		k.t.Error("a rejected configuration has reached the pods' template")
	}

	// Without that check, the second hook names the cause. It ends after Helm's timeout.
	k.finish(k.upgrade("sluice", bad, "--no-hooks"), true)
	k.must("DELETE", namespaced+"/pods/sluice-3", "", nil)
	k.until("sluice-3 fails", func() bool { return k.latest["sluice-3"].lastExit != "" })
	k.finish(k.upgrade("sluice", "--set=hooks.checkConfig=false", "--timeout=30s"), false)
	k.until("the Job fails", func() bool {
		var job struct {
			Status struct{ Conditions []struct{ Type string } }
		}
		k.must("GET", "/apis/batch/v1/namespaces/test/jobs/sluice-roll", "", &job)
		return slices.Contains(job.Status.Conditions, struct{ Type string }{"Failed"})
	})
	k.awaitOutput("sluice-roll", "lost its permissions")
	k.awaitOutput("sluice-roll", "sluice-3 is not ready: container sluice has exited with status 2: sluice: invalid configuration")
	k.awaitOutput("sluice-roll", "log.retention.hours")

	k.finish(k.upgrade("sluice", good, "--set=hooks.checkConfig=true"), true)
}

// portForward stands in for kubectl port-forward with a rule for each port.
func portForward(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"))
	k.finish(k.upgrade("sluice", "--set=external.enabled=true,external.type=PortForward"), true)
	k.run("nft", "add chain ip pods forwarded { type nat hook output priority -100; }")
	for i, name := range operatedPods {
		k.run("nft", fmt.Sprintf("add rule ip pods forwarded ip daddr 127.0.0.1 tcp dport %d dnat to %s:9094", 31090+i, k.latest[name].host.address))
	}

	laptop := []string{k.image + "/usr/bin/sluice", "-b", "127.0.0.1:31090", "--timeout=1m"}
	contains(k.t, k.run(append(laptop, "consume", "orders", "-e")...), records)
	k.run(append(laptop, "cluster", "wait", "--healthy")...)
	if k.call("GET", namespaced+"/services/sluice-external-0", "", nil) == nil {
		k.t.Error("a broker is exposed")
	}
}

// loseMajority empties two volumes at once, and runs the manual's lines.
func loseMajority(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"))
	const partitions = 3000
	survivor := func() *host { return k.latest["sluice-2"].host }
	survivor().run("sluice", "topic", "create", "wide", fmt.Sprint("-p", partitions), "-r3", "--timeout=5m")
	var input strings.Builder
	for i := range partitions {
		fmt.Fprintln(&input, i, "record")
	}
	produce := survivor().command("sluice", "produce", "wide", "-f", `%p\x20%v\n`, "--timeout=5m")
	produce.Stdin = strings.NewReader(input.String())
	succeed(k.t, produce)
	survivor().run("sluice", "cluster", "wait", "--healthy", "--timeout=5m")

	k.mayStopSeveral = true
	k.crash("sluice-0")
	k.crash("sluice-1")
	for _, name := range operatedPods[:2] {
		check(k.t, os.RemoveAll(k.latest[name].host.root+dataDir+"/data"))
		delete(k.held, name)
	}

	_, section, _ := strings.Cut(read(k.t, checkout.root+"/docs/operate/kubernetes.md"), "## Offline commands")
	for _, block := range fencedBlock.FindAllStringSubmatch(section, 2) {
		for line := range strings.Lines(block[1]) {
			k.runAsOperator(line)
		}
	}

	survivor().run("sluice", "cluster", "wait", "--healthy", "--nodes=4", "--timeout=5m")
	if got := strings.Count(k.latest["sluice-0"].host.run("sluice", "consume", "wide", "-e", "--timeout=5m"), "record"); got != partitions {
		k.t.Errorf("read %d of %d records", got, partitions)
	}
}

// runAsOperator runs a line of the manual in a directory that has the chart. The test does the work of kubectl wait, and
// kubectl exec passes on standard input only with -i.
func (k *kubelet) runAsOperator(line string) {
	if name, ok := strings.CutPrefix(strings.TrimSpace(line), "kubectl wait --for=condition=Ready --timeout=10m pod/"); ok {
		k.until(name+" is ready", func() bool { return k.latest[name].ready })
		return
	}

	script := fmt.Sprintf(`mkdir -p %[1]s/operator; cd %[1]s/operator; cp %[2]s .
		kubectl() {
			[ "$1" = exec ]; shift
			if [ "$1" = -i ]; then shift; "%[1]s/exec/$@"; else "%[1]s/exec/$@" </dev/null; fi
		}
		%[3]s`, k.dir, artifact(k.t, ".tgz"), line)
	for _, name := range operatedPods {
		var words []string
		for _, word := range k.latest[name].host.command().Args {
			words = append(words, "'"+word+"'")
		}
		write(k.t, k.dir+"/exec/"+name, "#!/bin/sh\nshift\nexec "+strings.Join(words, " ")+` "$@"`)
		check(k.t, os.Chmod(k.dir+"/exec/"+name, 0o755))
	}
	k.finish(k.spawn("operator", k.command("bash", "-ec", script)), true)
}
