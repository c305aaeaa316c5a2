//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const applyJob = "sluice-apply"

// registryByName restores the URL that a broker reports in a real pod. Here it listens on one address, and would report that.
const registryByName = `--set=config.sluice\.schema\.registry\.advertised\.url=https://sluice-0.sluice-brokers.test.svc.cluster.local:8081`

// otherSections completes the manual's example.
const otherSections = `
queues: [{name: shop.jobs}]
views: [{name: shop.odd, source: shop.orders, filter: "key = '{{ .Release.Name }} $(HOME)'"}]
quotas: [{user: shop, producer_byte_rate: 10485760}]
limits: [{prefix: shop., max_partitions: 20}]
schemas: [{subject: shop.events-value, type: avro, schema: '"string"'}]
`

// TestKubernetesDeclaredResources applies values to a release with TLS, client certificates and logins. Its steps build on each other.
func TestKubernetesDeclaredResources(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, time.Second)
	k.run("nft", "add chain ip pods admission { type filter hook output priority 0; }")
	k.runSteps([]chartStep{
		{"declare", installDeclared}, {"change declared", changeDeclared}, {"refuse declared", refuseDeclared},
		{"roll back declared", rollBackDeclared}, {"declare without logins", declareWithoutLogins},
	})
}

// sluice runs a command as the superuser.
func (k *kubelet) sluice(args ...string) string {
	k.t.Helper()
	return k.latest["sluice-0"].host.run(slices.Concat([]string{"sluice"}, args, []string{"--timeout=1m"})...)
}

// runAs runs a command as another user.
func (k *kubelet) runAs(user, password string, args ...string) {
	k.t.Helper()
	h := *k.latest["sluice-0"].host
	h.env = slices.Concat(h.env, []string{"SLUICE_USER=" + user, "SLUICE_PASSWORD=" + password})
	h.run(slices.Concat([]string{"sluice"}, args, []string{"--timeout=1m"})...)
}

// untilEnded waits for the end of a Helm command's next run of a Job.
func (k *kubelet) untilEnded(job string, helm *process) {
	k.t.Helper()
	previous := k.latest[job]
	k.until(job+" ends", func() bool {
		p := k.latest[job]
		return helm.exited() || (p != previous && p.process != nil && p.process.exited())
	})
}

func installDeclared(k *kubelet) {
	values := filepath.Join(k.t.TempDir(), "values.yaml")
	write(k.t, values, readPage(k.t, "operate/kubernetes.md").block("existingSecret: shop-login")+otherSections)
	k.createSecret("tls", tlsSecret(k.t).Data)
	k.createSecret("admin", map[string]string{"password": "the password"})
	k.createSecret("shop-login", map[string]string{"password": "first password\n"})
	k.finish(k.helm("install", "sluice", artifact(k.t, ".tgz"), quickPods, withTLS, withSASL, withHTTP,
		"--set=tls.clientAuth=required", registryByName, "--values="+values), true)

	contains(k.t, k.sluice("export"), "604800000", "shop.jobs", "{{ .Release.Name }} $(HOME)", "User:shop", "producer_byte_rate",
		"max_partitions", "shop.events-value")
	k.runAs("shop", "first password", "topic", "create", "shop.own")
}

func changeDeclared(k *kubelet) {
	before := k.uids(operatedPods[:3]...)
	k.must("PATCH", namespaced+"/secrets/shop-login", `{"stringData": {"password": "second password"}}`, nil)
	helm := k.upgrade("sluice", `--set-json=topics=[{"name":"shop.orders","partitions":3}]`, "--set-json=queues=[]")
	k.untilEnded(rollJob, helm)
	k.finish(k.admitLate(rejectAll, helm, applyJob), true)

	contains(k.t, k.sluice("export"), "partitions: 3", "604800000", "shop.jobs")
	k.runAs("shop", "second password", "topic", "describe", "shop.orders")
	if !slices.Equal(k.uids(operatedPods[:3]...), before) {
		k.t.Error("a broker was restarted")
	}
}

func refuseDeclared(k *kubelet) {
	old := time.Now().Add(-24 * time.Hour).UnixMilli()
	produce := k.latest["sluice-0"].host.command("sluice", "produce", "shop.orders", "-f", `%d %v\n`, "--timeout=1m")
	produce.Stdin = strings.NewReader(fmt.Sprintln(old, "kept"))
	succeed(k.t, produce)
	before := k.sluice("export")

	for value, reason := range map[string]string{
		`users=[{"name":"late","existingSecret":"absent"}]`:                 "secrets/absent/password",
		`topics=[{"name":"shop.new"},{"name":"shop.wide","partitions":50}]`: "topics.yaml: line 2: ",
		`topics=[{"name":"shop.orders","config":{"retention.ms":3600000}}]`: "the values would delete",
	} {
		k.finish(k.upgrade("sluice", `--set-json=queues=[{"name":"shop.more"}]`, "--set-json="+value), false)
		contains(k.t, k.latest[applyJob].process.output(), "nothing was changed", reason)
	}
	if after := k.sluice("export"); after != before {
		k.t.Errorf("a failed upgrade has changed the cluster from\n%s\nto\n%s", before, after)
	}
}

func rollBackDeclared(k *kubelet) {
	k.finish(k.upgrade("sluice", "--set-json=users=[]"), true)
	contains(k.t, k.latest[applyJob].process.output(), "no changes")
	k.sluice("user", "delete", "shop", "--yes")

	k.finish(k.helm("rollback", "sluice", "1"), true)
	if users := k.sluice("user", "list"); strings.Contains(users, "shop") {
		k.t.Errorf("a rollback has restored a revoked user:\n%s", users)
	}
}

func declareWithoutLogins(k *kubelet) {
	const name = "open-sluice"
	k.finish(k.helm("install", name, artifact(k.t, ".tgz"), quickPods, allowAnonymous, withTopic, withSchema,
		"--set=replicas=1,registry.enabled=true,registry.allowAnonymous=true"), true)
	contains(k.t, k.latest[name+"-0"].host.run("sluice", "export", "--timeout=1m"), "name: a\n", "subject: s\n")

	k.finish(k.upgrade(name, withSASL, withoutPolicy, "--set=hooks.allowPlaintextLogin=true,schemas[0].subject=t,schemas[0].type=avro",
		`--set-json=schemas[0].schema="\"long\""`), true)
	contains(k.t, k.latest[name+"-apply"].process.output(), "applied 1 change")
}
