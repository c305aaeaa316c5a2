//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

const (
	brokerSet    = "/apis/apps/v1/namespaces/test/statefulsets/sluice"
	formedRecord = namespaced + "/configmaps/sluice-formed"
	quickPods    = "--set=image.repository=sluice,minReadySeconds=0"

	allowAnonymous = "--set=allowAnonymous=true"
)

// TestKubernetesSafeguards tries what would lose or expose data. SLUICE_CHART_STEP selects steps.
func TestKubernetesSafeguards(t *testing.T) {
	t.Parallel()
	newKubelet(t, time.Second).runSteps([]chartStep{
		{"own policy", keepOwnPolicy}, {"open release", upgradeOpenRelease}, {"failed stop", startAfterFailedStop},
		{"fewer replicas", lowerReplicasWithoutDrain}, {"empty seeds", emptySeeds}, {"rollback of TLS", rollBackTLS},
		{"authorizer", dropAuthorizer},
	})
}

func (k *kubelet) awaitDeletion(path string) {
	k.t.Helper()
	k.until(path+" is deleted", func() bool { return strings.Contains(fmt.Sprint(k.call("GET", path, "", nil)), "404 Not Found") })
}

func (k *kubelet) uninstall() {
	k.t.Helper()
	k.finish(k.helm("uninstall", "sluice"), true)
	for _, name := range operatedPods {
		k.awaitDeletion(namespaced + "/pods/" + name)
	}
}

// keepOwnPolicy renders an installation beside the user's network policies. It installs nothing.
func keepOwnPolicy(k *kubelet) {
	const (
		policies = "/apis/networking.k8s.io/v1/namespaces/test/networkpolicies"
		denyAll  = `"podSelector": {}`
		lists    = `--set-json=networkPolicy.clients=[],networkPolicy.monitoring=[]`
	)
	create := func(name, spec string) {
		k.must("POST", policies, fmt.Sprintf(`{"metadata": {"name": %q}, "spec": {%s}}`, name, spec), nil)
	}
	install := func(succeeds bool, values ...string) {
		k.t.Helper()
		args := []string{"template", "sluice", artifact(k.t, ".tgz"), "--dry-run=server", "--take-ownership", quickPods, allowAnonymous,
			"--set=podLabels.team=data"}
		if output := k.finish(k.helm(append(args, values...)...), succeeds); !succeeds {
			contains(k.t, output, "NetworkPolicy own", "networkPolicy.enabled=false")
		}
	}
	expression := func(key, operator, values string) string {
		return fmt.Sprintf(`"podSelector": {"matchExpressions": [{"key": %q, "operator": %q, "values": [%s]}]}`, key, operator, values)
	}

	for spec, restricts := range map[string]bool{
		denyAll:                                 true,
		denyAll + `, "policyTypes": ["Egress"]`: false,
		`"podSelector": {"matchLabels": {"app.kubernetes.io/name": "sluice", "team": "data"}}`: true,
		`"podSelector": {"matchLabels": {"app.kubernetes.io/name": "sluice", "team": "shop"}}`: false,
		expression("team", "In", `"data", "shop"`):                                             true,
		expression("team", "NotIn", `"data"`):                                                  false,
		expression("tier", "NotIn", `"web"`):                                                   true,
		expression("tier", "Exists", ""):                                                       false,
		expression("tier", "DoesNotExist", ""):                                                 true,
	} {
		create("own", spec)
		install(!restricts)
		k.must("DELETE", policies+"/own", "", nil)
	}

	create("own", denyAll)
	for _, choice := range []string{withoutPolicy, "--set=networkPolicy.enabled=true", lists} {
		install(true, choice)
	}

	// Beside the chart's first policy, only logins add another one.
	create("sluice", denyAll)
	install(true)
	install(false, withSASL)
	k.must("DELETE", policies, "", nil)
}

// upgradeOpenRelease goes from the chart and the binary of 0.12, which have no network policy, to the current ones and back.
func upgradeOpenRelease(k *kubelet) {
	dist, err := distOf("5de1d5db")
	check(k.t, err)
	dir := k.t.TempDir()
	tool(k.t, "sh", "-ec", `cp "$0"/*.tgz "$1/chart.tgz"; tar -xf "$0"/sluice_*.tar.gz -C "$1" --strip-components=1`, dist, dir)
	k.binaries["released"] = filepath.Join(dir, "bin/sluice")
	k.installOnce(dir+"/chart.tgz", "--set=image.repository=released,minReadySeconds=0")

	before := k.uids(operatedPods...)
	upgrade := func(args ...string) *process {
		return k.helm(append([]string{"upgrade", "sluice", artifact(k.t, ".tgz"), "--reset-then-reuse-values", quickPods}, args...)...)
	}
	contains(k.t, k.finish(k.upgrade("sluice"), false), "--reset-then-reuse-values")
	choice := regexp.MustCompile(`--set-json '(.*?)'`).FindStringSubmatch(k.finish(upgrade(), false))
	if choice == nil {
		k.t.Fatal("the refusal has no value that resolves it")
	}
	contains(k.t, k.runRenderedCheck(false), choice[0])
	if !slices.Equal(k.uids(operatedPods...), before) {
		k.t.Error("a refused upgrade has replaced a pod")
	}

	const policy = "/apis/networking.k8s.io/v1/namespaces/test/networkpolicies/sluice"
	k.finish(upgrade("--set-json="+choice[1]), true)
	k.must("GET", policy, "", nil)
	k.latest["sluice-3"].host.consume()
	k.runRenderedCheck(true) // The ports are closed already.

	k.finish(k.helm("rollback", "sluice", "1"), true)
	k.awaitDeletion(policy)
	k.latest["sluice-3"].host.consume()

	// A pinned image runs the hooks of a later chart.
	k.finish(upgrade("--set=image.repository=released,networkPolicy.enabled=false"), true)
	k.finish(k.upgrade("sluice", quickPods), true)
	k.latest["sluice-0"].host.consume()
}

// runRenderedCheck runs the first hook from the output of helm template, as Argo CD does, and returns its log.
func (k *kubelet) runRenderedCheck(succeeds bool) string {
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/test"
	paths := map[string]string{
		"ServiceAccount/sluice-hooks": namespaced + "/serviceaccounts",
		"Role/sluice-hooks":           rbac + "/roles",
		"RoleBinding/sluice-hooks":    rbac + "/rolebindings",
		"Job/sluice-check-scale":      "/apis/batch/v1/namespaces/test/jobs",
	}
	text := tool(k.t, "helm", "template", "sluice", artifact(k.t, ".tgz"), "-ntest", "-stemplates/hooks.yaml", quickPods, "--set=replicas=4")

	var created []string
	previous := k.latest["sluice-check-scale"]
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document map[string]any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		check(k.t, err)

		data, err := json.Marshal(document)
		check(k.t, err)
		var o object
		check(k.t, json.Unmarshal(data, &o))
		if path := paths[o.Kind+"/"+o.Metadata.Name]; path != "" {
			k.must("POST", path, string(data), nil)
			created = append(created, path+"/"+o.Metadata.Name)
		}
	}

	k.until("the hook starts", func() bool {
		p := k.latest["sluice-check-scale"]
		return p != previous && p.process != nil
	})
	log := k.finish(k.latest["sluice-check-scale"].process, succeeds)
	for _, path := range created {
		k.must("DELETE", path, `{"propagationPolicy": "Background"}`, nil)
		k.awaitDeletion(path)
	}
	return log
}

// startAfterFailedStop lets the upgrade that stops a broker time out. Helm then compares with the revision before it.
func startAfterFailedStop(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"), quickPods)
	k.mayStopSeveral = true
	k.crash("sluice-3")
	k.finish(k.upgrade("sluice", "--set-json=stoppedNodes=[2,3]", "--timeout=20s"), false)
	k.awaitOutput("sluice-2", "without its broker")

	delete(k.held, "sluice-3")
	k.finish(k.upgrade("sluice", "--set-json=stoppedNodes=[]"), true)
	k.latest["sluice-2"].host.consume()
}

func lowerReplicasWithoutDrain(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"), quickPods)
	k.mayStopSeveral = true
	k.latest["sluice-0"].host.run("sluice", "topic", "create", "single", "-p4", "-r1", "--timeout=1m")
	scale := func(replicas int) {
		k.must("PATCH", brokerSet+"/scale", fmt.Sprintf(`{"spec": {"replicas": %d}}`, replicas), nil)
		k.awaitDeletion(namespaced + "/pods/sluice-3")
	}
	refused := func(job string) {
		k.t.Helper()
		k.finish(k.upgrade("sluice", "--set=replicas=3"), false)
		contains(k.t, k.latest[job].process.output(), "--set replicas=4")
	}

	scale(3)
	refused("sluice-roll")
	k.finish(k.upgrade("sluice", "--set=replicas=4", "--force-conflicts"), true)
	scale(0)
	for _, name := range operatedPods {
		k.awaitDeletion(namespaced + "/pods/" + name)
	}
	refused("sluice-check-scale")
	k.must("DELETE", brokerSet, `{"propagationPolicy": "Foreground"}`, nil)
	k.awaitDeletion(brokerSet)
	refused("sluice-check-scale")

	k.uninstall()
	contains(k.t, k.finish(k.helm("install", "sluice", artifact(k.t, ".tgz"), quickPods), false), "--set replicas=4")
	k.must("GET", formedRecord, "", nil)

	// Restored volumes are installed in this way too.
	k.finish(k.helm("install", "sluice", artifact(k.t, ".tgz"), quickPods, "--set=replicas=4,stoppedNodes={0,1,2,3}"), true)
	k.finish(k.upgrade("sluice", "--set-json=stoppedNodes=[]"), true)
	k.latest["sluice-0"].host.run("sluice", "cluster", "wait", "--healthy", "--nodes=4", "--timeout=2m")
	k.latest["sluice-3"].host.consume()
}

// emptySeeds starts the three seeds with empty volumes while the fourth broker is down. It ends without a release or a volume.
func emptySeeds(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"), quickPods)
	k.mayStopSeveral = true
	for _, name := range operatedPods {
		k.crash(name)
	}
	for _, name := range operatedPods[:3] {
		check(k.t, os.RemoveAll(k.latest[name].host.root+dataDir+"/data"))
		delete(k.held, name)
	}

	// A broker warns after 20 s, in which the seeds would have agreed.
	for _, name := range operatedPods[:3] {
		p := k.latest[name]
		k.until(name+" warns or is ready", func() bool {
			return p.ready || (p.running() && strings.Contains(p.process.output(), "failed to form or join"))
		})
		if p.ready {
			k.t.Fatalf("%s serves a second cluster", name)
		}
		contains(k.t, p.process.output(), "kubectl delete configmap sluice-formed")
	}

	// That advice is for the loss of all volumes.
	check(k.t, os.RemoveAll(k.latest["sluice-3"].host.root+dataDir+"/data"))
	k.must("DELETE", formedRecord, "", nil)
	k.must("DELETE", namespaced+"/pods?labelSelector=app.kubernetes.io/name%3Dsluice", "", nil)
	delete(k.held, "sluice-3")
	k.finish(k.upgrade("sluice"), true)
	k.latest["sluice-3"].host.roundTrip()
	k.must("GET", formedRecord, "", nil)

	k.uninstall()
	for _, name := range operatedPods {
		k.must("DELETE", namespaced+"/persistentvolumeclaims/data-"+name, "", nil)
		delete(k.latest, name)
	}
	k.awaitDeletion(formedRecord)
}

// rollBackTLS turns TLS on in two upgrades, as the manual says.
func rollBackTLS(k *kubelet) {
	k.mayStopSeveral = false
	k.createSecret("tls", tlsSecret(k.t, "*.test.svc.cluster.local").Data)
	k.finish(k.helm("install", "sluice", artifact(k.t, ".tgz"), quickPods, allowAnonymous), true)
	k.latest["sluice-0"].host.roundTrip()
	k.finish(k.upgrade("sluice", withTLS, "--set=service.perBroker=true,peer.allowPlaintext=true"), true)
	k.finish(k.upgrade("sluice", "--set=peer.allowPlaintext=false"), true)

	before := k.uids(operatedPods[:3]...)
	k.finish(k.helm("rollback", "sluice", "1"), false)
	const pending = "owner=helm,name=sluice,status=pending-rollback"
	contains(k.t, k.latest["sluice-check-rollback"].process.output(), "one revision at a time", "kubectl delete secret -l "+pending)
	if !slices.Equal(k.uids(operatedPods[:3]...), before) {
		k.t.Error("a refused rollback has replaced a pod")
	}

	k.must("DELETE", namespaced+"/secrets?labelSelector="+url.QueryEscape(pending), "", nil)
	k.finish(k.helm("rollback", "sluice", "2"), true)
	k.finish(k.helm("rollback", "sluice", "1"), true)
	k.latest["sluice-0"].host.consume()
}

// dropAuthorizer turns logins off while an ACL is stored.
func dropAuthorizer(k *kubelet) {
	k.installOnce(artifact(k.t, ".tgz"), quickPods, "--set=replicas=3")
	k.createSecret("admin", map[string]string{"password": "the password"})
	k.finish(k.upgrade("sluice", withSASL), true)
	k.latest["sluice-0"].host.run("sluice", "acl", "create", "--principal=shop", "--producer", "--topic=orders", "--timeout=1m")

	const (
		withoutSASL = "--set=sasl.enabled=false"
		choice      = `config.authorizer\.class\.name=`
	)
	before := k.uids(operatedPods[:3]...)
	k.finish(k.helm("rollback", "sluice"), false)
	contains(k.t, k.latest["sluice-check-rollback"].process.output(), choice)
	k.must("DELETE", namespaced+"/secrets?labelSelector="+url.QueryEscape("status=pending-rollback"), "", nil)

	k.finish(k.upgrade("sluice", withoutSASL, withoutPolicy), false)
	contains(k.t, k.latest["sluice-check-scale"].process.output(), choice)
	if !slices.Equal(k.uids(operatedPods[:3]...), before) {
		k.t.Error("a refused revision has replaced a pod")
	}

	k.finish(k.upgrade("sluice", withoutSASL, withoutPolicy, "--set="+choice), true)
	k.latest["sluice-0"].host.consume()

	// The reused values have the empty setting.
	remedy := regexp.MustCompile(`--set '(.*?)'`).FindStringSubmatch(k.finish(k.upgrade("sluice", withSASL), false))
	if remedy == nil {
		k.t.Fatal("the refusal has no value that resolves it")
	}
	contains(k.t, k.finish(k.upgrade("sluice", withSASL, "--set="+remedy[1], "--dry-run=server"), true), "StandardAuthorizer")
}
