//go:build linux

package main

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"
)

// A network plugin rejects or drops the packets of a pod that it does not admit yet.
const (
	rejectAll    = "tcp dport { 9092, 9404 } reject with tcp reset"
	dropAll      = "tcp dport { 9092, 9404 } drop"
	rejectClient = "tcp dport 9092 reject with tcp reset"
	dropClient   = "tcp dport 9092 drop"

	checkJob, rollbackJob, rollJob = "sluice-check-scale", "sluice-check-rollback", "sluice-roll"
)

// TestKubernetesHooks runs each hook against brokers that it reaches late or never. Its steps build on each other.
func TestKubernetesHooks(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, time.Second)
	k.env = append(k.env, "HELM_MAX_HISTORY=0") // A rollback goes to the first revision.
	k.run("nft", "add chain ip pods admission { type filter hook output priority 0; }")
	k.runSteps([]chartStep{
		{"new release", newReleaseNeedsAChoice}, {"late removal", removeBrokerLate}, {"no ready pod", repairWithoutReadyPod},
		{"late refusal", refuseLate}, {"refusing brokers", rollRefusingBrokers}, {"old password", upgradeWithOldPassword},
	})
}

// block applies a rule to the pods' connections. The probes and the test run as root.
func (k *kubelet) block(rule string) {
	k.run("nft", "add rule ip pods admission meta skuid != 0 ip daddr 127.1.0.0/16 "+rule)
}

func (k *kubelet) unblock() { k.run("nft", "flush chain ip pods admission") }

// admitLate blocks each of a Helm command's Jobs for its first seconds, and waits until it has ended.
func (k *kubelet) admitLate(rule string, helm *process, jobs ...string) *process {
	k.t.Helper()
	for _, job := range jobs {
		previous := k.latest[job]
		k.block(rule)
		k.until(job+" starts", func() bool { return helm.exited() || (k.latest[job] != previous && k.latest[job].process != nil) })
		if helm.exited() {
			k.t.Fatalf("%s has not started:\n%s", job, helm.output())
		}

		hook, began := k.latest[job].process, time.Now()
		k.until("the policy admits "+job, func() bool { return time.Since(began) > 5*time.Second })
		if hook.exited() {
			k.t.Fatalf("%s has ended before it could reach a broker:\n%s", job, hook.output())
		}

		k.unblock()
		k.until(job+" ends", hook.exited)
	}
	return helm
}

func newReleaseNeedsAChoice(k *kubelet) {
	const choice = "--set allowAnonymous=true"
	install := func(args ...string) *process {
		return k.helm(append([]string{"install", "sluice", artifact(k.t, ".tgz"), quickPods, "--set=replicas=4"}, args...)...)
	}
	contains(k.t, k.finish(install(), false), choice)
	contains(k.t, k.finish(install("--namespace=other", "--create-namespace"), false), choice)
	contains(k.t, k.finish(install(withSASL, "--set=securePort.enabled=true,securePort.keepOpenPort=true"), false), choice)
	k.finish(install(withSASL, "--dry-run=server"), true)
	k.finish(install(withTLS, "--set=tls.clientAuth=required", "--dry-run=server"), true)
	contains(k.t, k.runRenderedCheck(false), choice)

	// A claim makes it an existing release, and so does the StatefulSet.
	const claim = `{"metadata": {"name": %q}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}`
	k.must("POST", namespaced+"/persistentvolumeclaims", fmt.Sprintf(claim, "data-sluice-other-0"), nil)
	contains(k.t, k.finish(install(), false), choice)
	k.must("POST", namespaced+"/persistentvolumeclaims", fmt.Sprintf(claim, "data-sluice-0"), nil)
	k.runRenderedCheck(true)
	k.finish(install(), true)
	k.latest["sluice-0"].host.roundTrip()
	k.runRenderedCheck(true)
}

func removeBrokerLate(k *kubelet) {
	first := k.latest["sluice-0"].host
	first.run("sluice", "topic", "create", "wide", "-p4", "-r3", "--timeout=1m")
	for _, rule := range []string{dropAll, rejectClient, dropClient} {
		k.finish(k.admitLate(rule, k.upgrade("sluice", "--set=replicas=3"), checkJob), false)
		contains(k.t, k.latest[checkJob].process.output(), "broker 3 has replicas")
	}

	first.run("sluice", "cluster", "drain", "3", "--wait", "--timeout=3m")
	k.finish(k.admitLate(rejectAll, k.upgrade("sluice", "--set=replicas=3"), checkJob, rollJob), true)
	k.awaitDeletion(namespaced + "/pods/sluice-3")
	delete(k.latest, "sluice-3")
	first.await("sluice", "cluster", "remove", "3")

	for _, rule := range []string{dropAll, rejectClient} {
		helm := k.upgrade("sluice")
		k.untilEnded(checkJob, helm)
		k.finish(k.admitLate(rule, helm, rollJob), true)
	}

	k.block(rejectClient)
	k.finish(k.upgrade("sluice"), false)
	contains(k.t, k.latest[rollJob].process.output(), "cannot confirm that every broker has a pod", "NetworkPolicy")
	k.unblock()
}

func repairWithoutReadyPod(k *kubelet) {
	pods := operatedPods[:3]
	before := k.uids(pods...)
	for _, name := range pods {
		k.crash(name)
	}

	helm := k.upgrade("sluice", `--set=config.num\.partitions=2`)
	k.until("all pods are replaced", func() bool {
		return helm.exited() || !slices.ContainsFunc(k.uids(pods...), func(uid string) bool { return slices.Contains(before, uid) })
	})
	clear(k.held)
	k.finish(helm, true)
	k.latest["sluice-0"].host.consume()
}

// refuseLate tries to turn logins off while an ACL is stored, which would stop the cluster.
func refuseLate(k *kubelet) {
	const choice = `config.authorizer\.class\.name=`
	k.createSecret("admin", map[string]string{"password": "the password"})
	k.finish(k.upgrade("sluice", withSASL, withoutPolicy), true)
	k.latest["sluice-0"].host.run("sluice", "acl", "create", "--principal=shop", "--producer", "--topic=orders", "--timeout=1m")
	before := k.uids(operatedPods[:3]...)

	for _, rule := range []string{rejectAll, dropAll} {
		k.finish(k.admitLate(rule, k.helm("rollback", "sluice", "1"), rollbackJob), false)
		contains(k.t, k.latest[rollbackJob].process.output(), choice)
		k.must("DELETE", namespaced+"/secrets?labelSelector="+url.QueryEscape("status=pending-rollback"), "", nil)

		k.finish(k.admitLate(rule, k.upgrade("sluice", "--set=sasl.enabled=false"), checkJob), false)
		contains(k.t, k.latest[checkJob].process.output(), choice)
	}

	k.block(dropAll)
	k.finish(k.upgrade("sluice", "--set=sasl.enabled=false"), false)
	contains(k.t, k.latest[checkJob].process.output(), "cannot confirm that the cluster has no ACLs", "NetworkPolicy")
	k.unblock()

	if !slices.Equal(k.uids(operatedPods[:3]...), before) {
		k.t.Error("a refused revision has replaced a pod")
	}
}

// rollRefusingBrokers skips the hooks to take the authorizer from two of three brokers. The next upgrade turns it on again.
func rollRefusingBrokers(k *kubelet) {
	k.finish(k.upgrade("sluice", "--set=sasl.enabled=false", "--no-hooks"), true)
	for _, name := range operatedPods[1:3] {
		previous := k.latest[name]
		k.must("DELETE", namespaced+"/pods/"+name, "", nil)
		k.until(name+" only refuses its clients", func() bool {
			_, err := k.request("GET", "http://"+k.latest[name].host.address+":9404/api/v1/safe-to-restart", "")
			return k.latest[name] != previous && err == nil
		})

		_, err := k.request("GET", "http://"+k.latest[name].host.address+":9404/readyz", "")
		contains(k.t, fmt.Sprint(err), "[-] authorizer")
	}
	k.latest["sluice-0"].host.consume()

	k.finish(k.upgrade("sluice", withSASL), true)
	k.latest["sluice-2"].host.consume()
}

func upgradeWithOldPassword(k *kubelet) {
	k.must("PATCH", namespaced+"/secrets/admin", `{"stringData": {"password": "not the password"}}`, nil)
	k.finish(k.upgrade("sluice", "--set=podLabels.team=a"), true)
	contains(k.t, k.latest[rollJob].process.output(), "failed to check that every broker has a pod")
}
