package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

type ingressRule struct {
	From  []json.RawMessage
	Ports []struct{ Port int }
}

// admitsProbes reports whether a rule opens the monitoring port to the probes in Istio's ambient mode, and nothing else.
func (r ingressRule) admitsProbes() bool {
	const sources = `[{"ipBlock":{"cidr":"169.254.7.127/32"}} {"ipBlock":{"cidr":"fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}}]`
	return fmt.Sprintf("%s", r.From) == sources && len(r.Ports) == 1 && r.Ports[0].Port == 9404
}

// reach returns who reaches each port besides the release's own pods and the probes: "all", "namespace" or "listed".
func reach(rules []ingressRule) map[int]string {
	ports := make(map[int]string)
	for _, rule := range slices.DeleteFunc(slices.Clone(rules), ingressRule.admitsProbes) {
		who := "listed"
		if len(rule.From) == 0 {
			who = "all"
		} else if len(rule.From) == 1 && string(rule.From[0]) == `{"podSelector":{}}` {
			who = "namespace"
		}

		for _, p := range rule.Ports {
			if ports[p.Port] != "all" {
				ports[p.Port] = who
			}
		}
	}
	return ports
}

func TestChartNetworkPolicy(t *testing.T) {
	t.Parallel()
	const (
		all, own, listed = "all", "namespace", "listed"
		others           = `[{"namespaceSelector":{}}]`
		published        = "--set=console.enabled=true,console.allowAnonymous=true,console.ingress.host=console.test"
	)
	closed := map[int]string{9092: own, 8080: own, 8081: own, 9404: own}
	with := func(changes map[int]string) map[int]string {
		ports := maps.Clone(closed)
		maps.Copy(ports, changes)
		return ports
	}
	clients := func(who string) map[int]string { return with(map[int]string{9092: who, 8080: who, 8081: who}) }

	for values, want := range map[string]map[int]string{
		"":                                 closed,
		"--set=networkPolicy=null":         closed,
		withTLS:                            closed,
		"--set=networkPolicy.enabled=true": closed,

		withSASL:                                                  clients(all),
		withTLS + ",tls.clientAuth=required":                      clients(all),
		withSASL + ",networkPolicy.enabled=true":                  closed,
		withSASL + " --set-json=networkPolicy.clients=" + others:  clients(listed),
		"--set-json=networkPolicy.monitoring=" + others:           with(map[int]string{9404: listed}),
		`--set-json=networkPolicy={"clients":[],"monitoring":[]}`: {},
		withNodePorts + ",external.allowAnonymous=true":           with(map[int]string{9094: all}),
		"--set=external.enabled=true,external.type=PortForward":   closed,
		published: with(map[int]string{8080: all}),
		published + ",networkPolicy.enabled=true":                                                 closed,
		"--set=registry.enabled=true,registry.allowAnonymous=true":                                closed,
		"--set=registry.enabled=true,registry.allowAnonymous=true,registry.service.type=NodePort": with(map[int]string{8081: all}),
	} {
		m := render(t, strings.Fields(values)...)
		rules := slices.Concat(m["NetworkPolicy/sluice"].Spec.Ingress, m["NetworkPolicy/sluice-logins"].Spec.Ingress)
		if got := reach(rules); !maps.Equal(got, want) {
			t.Errorf("with %q, the ports admit %v, want %v", values, got, want)
		}
		if !slices.ContainsFunc(m["NetworkPolicy/sluice"].Spec.Ingress, ingressRule.admitsProbes) {
			t.Errorf("with %q, the policy blocks the probes of an ambient mesh", values)
		}
		if len(rules) == 0 || slices.ContainsFunc(rules, func(r ingressRule) bool { return len(r.From)+len(r.Ports) == 0 }) {
			t.Errorf("with %q, the policy is missing or admits everything", values)
		}
	}

	if _, exists := render(t, "--set=networkPolicy.enabled=false")["NetworkPolicy/sluice"]; exists {
		t.Error("the policy cannot be turned off")
	}
}

// TestChartCutsOffNoPortInItsNamespace: a mesh tunnels through a port of its own, and the refusal names only other namespaces.
func TestChartCutsOffNoPortInItsNamespace(t *testing.T) {
	t.Parallel()
	const clients = "--set-json=networkPolicy.clients="
	everyPort := func(r ingressRule) bool {
		return len(r.Ports) == 0 && len(r.From) == 1 && string(r.From[0]) == `{"podSelector":{}}`
	}

	for values, want := range map[string]bool{
		"--set=replicas=3": true,
		withSASL:           true,
		clients + `[{"podSelector":{}},{"namespaceSelector":{}}]`: true,

		clients + `[{"podSelector":{"matchLabels":{"app":"shop"}}}]`: false,
		clients + "[]":                     false,
		"--set=networkPolicy.enabled=true": false,
	} {
		if got := slices.ContainsFunc(render(t, values)["NetworkPolicy/sluice"].Spec.Ingress, everyPort); got != want {
			t.Errorf("with %q, the namespace reaches every port: %t", values, got)
		}
	}
}

// TestChartOpensOnlyPodsWithLogins: an upgrade applies its policies before it replaces the first pod.
func TestChartOpensOnlyPodsWithLogins(t *testing.T) {
	t.Parallel()
	const label = "sluice/anonymous"
	before, after := render(t), render(t, withSASL)
	contains(t, string(before["StatefulSet/sluice"].Spec.Template), label)
	contains(t, string(after["NetworkPolicy/sluice-logins"].Spec.PodSelector), `{"key":"`+label+`","operator":"DoesNotExist"}`)

	if strings.Contains(string(after["StatefulSet/sluice"].Spec.Template), label) {
		t.Error("a pod with logins stays closed")
	}
	if who := reach(after["NetworkPolicy/sluice"].Spec.Ingress)[9092]; who != "namespace" {
		t.Errorf("an outdated pod admits %q", who)
	}
}

func TestChartHTTPPortIsLocal(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		withTLS:                            "127.0.0.1:8080",
		withSASL + ",console.enabled=true": ":8080",
		`--set=config.sluice\.http\.listeners=:8000`: ":8000",
	} {
		contains(t, render(t, values).mounted(t, "config")["server.properties"], "sluice.http.listeners="+want+"\n")
	}

	m := render(t, withSASL, "--set=console.enabled=true,controllers.replicas=1")
	contains(t, m["ConfigMap/sluice-check-config"].Data["controller.properties"], "sluice.http.listeners=127.0.0.1:8080\n")
}

func TestChartMemoryLimit(t *testing.T) {
	t.Parallel()
	for limit, accepted := range map[string]bool{
		`"12Mi"`: false, `"64M"`: false, `"512m"`: false, `"0.05Gi"`: false, `"1e6"`: false, `1000`: false, `60000000`: false,
		`"64Mi"`: true, `"0.5Gi"`: true, `"1G"`: true, `"1Ti"`: true, `"1e9"`: true, `1073741824`: true, `null`: true,
	} {
		for _, key := range []string{"resources", "controllers.resources"} {
			_, err := output(helmTemplate(t, "--set=controllers.replicas=1", fmt.Sprintf("--set-json=%s.limits.memory=%s", key, limit)))
			if (err == nil) != accepted {
				t.Errorf("%s with the limit %s: %v", key, limit, err)
			}
		}
	}
	render(t, "--set=resources=null,controllers.resources.limits.memory=1Mi")
}

func TestChartAsksForNativeSidecars(t *testing.T) {
	t.Parallel()
	const istio, linkerd = `"sidecar.istio.io/nativeSidecar":`, `linkerd.io/proxy-enable-native-sidecar":"true"`
	current, old := render(t, "--kube-version=1.29.0-eks-1"), render(t, "--kube-version=1.28.9")
	for _, name := range []string{"StatefulSet/sluice", "Job/sluice-roll", "Job/sluice-check-scale", "Job/sluice-check-config"} {
		contains(t, string(current[name].Spec.Template), istio+`"true"`, linkerd)
		if strings.Contains(string(old[name].Spec.Template), istio) {
			t.Errorf("%s asks Kubernetes 1.28 for a native sidecar", name)
		}
	}

	m := render(t, `--set-json=podAnnotations={"sidecar.istio.io/nativeSidecar":"false"}`)
	contains(t, string(m["StatefulSet/sluice"].Spec.Template), istio+`"false"`)
}
