//go:build linux

package main

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// kubelet stands in for the scheduler and the kubelets. It runs each container in the unpacked image, on the test's
// goroutine. The pods share the control plane's namespace, so each gets a new loopback address and listens only on that.
type kubelet struct {
	*podNetwork
	image      string
	imageEnv   []string
	entrypoint []string
	pods       map[string]*podRun  // by UID
	latest     map[string]*podRun  // by pod name, or by job name
	held       map[string]struct{} // names of pods whose containers must not start
	// binaries replaces the image's binary, by the repository that a container names.
	binaries map[string]string
	// mayStopSeveral is true while the test asks for an outage.
	mayStopSeveral bool
	// clientEnv has the variables of the applications.
	clientEnv []string
}

type livePod struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Spec struct {
		podSpec
		Subdomain, ServiceAccountName, RestartPolicy string
		InitContainers                               []containerSpec
	}
}

// podRun is the state of one pod. Its root directory, with the data volume, passes to the next pod of the same name.
type podRun struct {
	livePod
	host        *host
	step        int // the index of the current container; init containers come first
	process     *process
	terminating bool
	ready       bool
	changed     time.Time // when ready did
	reported    string
	lastExit    string    // the container's lastState
	restartAt   time.Time // after a failure
	mounted     manifests // when the container started
}

func newKubelet(t *testing.T, cacheNamesFor time.Duration) *kubelet {
	image, config := unpackImage(t)
	check(t, os.Mkdir(image+"/proc", 0o755))
	k := &kubelet{
		podNetwork: newPodNetwork(newControlPlane(t), cacheNamesFor), image: image, imageEnv: config.Env, entrypoint: config.Entrypoint,
		pods: map[string]*podRun{}, latest: map[string]*podRun{}, held: map[string]struct{}{}, binaries: map[string]string{},
	}
	write(t, image+"/etc/hosts", "127.0.0.1 localhost\n")
	write(t, image+"/etc/resolv.conf", "nameserver "+podNameServer+"\n")
	return k
}

// until runs the pods until a condition holds.
func (k *kubelet) until(what string, done func() bool) {
	k.t.Helper()
	for deadline := time.Now().Add(10 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			k.t.Fatalf("timed out waiting until %s", what)
		}
		k.sync()
	}
}

func (k *kubelet) sync() {
	var list struct{ Items []livePod }
	k.must("GET", namespaced+"/pods", "", &list)
	var pods []*podRun
	for _, live := range list.Items {
		if k.pods[live.Metadata.UID] == nil {
			k.admit(live)
		}
		pods = append(pods, k.pods[live.Metadata.UID])
	}
	k.publish(pods)

	for i, p := range pods {
		if list.Items[i].Metadata.DeletionTimestamp != "" {
			k.terminate(p)
		} else {
			k.advance(p)
		}
	}
}

func (p *podRun) node() string {
	return "node-" + cmp.Or(p.Metadata.Labels["apps.kubernetes.io/pod-index"], "0")
}

func (p *podRun) running() bool {
	return p.process != nil && !p.process.exited() && p.step == len(p.Spec.InitContainers)
}

func (k *kubelet) admit(live livePod) {
	name := live.Metadata.Name
	p := &podRun{livePod: live, host: &host{t: k.t, namespace: k.namespace, root: filepath.Join(k.dir, "pods", name)}}
	p.host.user = fmt.Sprintf("%d:%d", live.Spec.SecurityContext.RunAsUser, live.Spec.SecurityContext.RunAsGroup)
	if k.latest[name] == nil {
		check(k.t, os.RemoveAll(p.host.root))
		check(k.t, os.MkdirAll(filepath.Dir(p.host.root), 0o755))
		tool(k.t, "cp", "-al", k.image, p.host.root)
	}
	p.host.address, k.pods[live.Metadata.UID], k.latest[name] = k.newAddress(), p, p
	if job := live.Metadata.Labels["job-name"]; job != "" {
		k.latest[job] = p
	}
	k.must("POST", namespaced+"/pods/"+name+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, name, p.node()), nil)
}

// terminate also checks the chart's main promise: a running server stops only while the others of its release run.
func (k *kubelet) terminate(p *podRun) {
	if !p.terminating && p.running() {
		const release = "app.kubernetes.io/instance"
		for name, other := range k.latest {
			if p.Spec.Subdomain != "" && other.Spec.Subdomain != "" && other.Metadata.Labels[release] == p.Metadata.Labels[release] &&
				(other.terminating || !other.running()) && !k.mayStopSeveral {
				k.t.Errorf("%s is stopped while %s is down", p.Metadata.Name, name)
			}
		}
		k.checkUnchanged(p)
		p.process.Process.Signal(syscall.SIGTERM)
	}
	if p.terminating = true; p.running() {
		return
	}
	// The pod may be gone already. Otherwise, the next round tries again.
	k.call("DELETE", namespaced+"/pods/"+p.Metadata.Name, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, p.Metadata.UID), nil)
}

// checkUnchanged fails if a kubelet would have changed the configuration of a running pod, which lacks the volumes that it may name.
func (k *kubelet) checkUnchanged(p *podRun) {
	now := k.mountable(p.host)
	for _, volume := range []string{"config", "secret-config"} {
		source := p.Spec.source(volume)
		for name, text := range p.mounted[source].Data {
			if o, exists := now[source]; exists && o.Data[name] != text && !strings.HasPrefix(name, "node-port-") {
				k.t.Errorf("%s of %s has changed while %s was running", name, source, p.Metadata.Name)
			}
		}
	}
}

// advance starts the next container if one is due, and reports the pod's status.
func (k *kubelet) advance(p *podRun) {
	containers, phase, state := slices.Concat(p.Spec.InitContainers, p.Spec.Containers), "Pending", `"waiting": {}`
	_, held := k.held[p.Metadata.Name]
	switch exited := p.process != nil && p.process.exited(); {
	case exited && p.Spec.RestartPolicy == "Never":
		phase = map[bool]string{true: "Succeeded", false: "Failed"}[p.process.ProcessState.Success()]
		state = fmt.Sprintf(`"terminated": {"exitCode": %d}`, p.process.ProcessState.ExitCode())
	case held:
	case exited && !p.process.ProcessState.Success() && p.restartAt.IsZero():
		log := p.process.output()
		message, err := json.Marshal(log[max(len(log)-2048, 0):]) // as with FallbackToLogsOnError
		check(k.t, err)
		p.lastExit = fmt.Sprintf(`"terminated": {"exitCode": %d, "reason": "Error", "message": %s}`, p.process.ProcessState.ExitCode(), message)
		p.restartAt = time.Now().Add(time.Second)
	case time.Now().Before(p.restartAt):
	case p.process == nil || exited:
		p.restartAt = time.Time{}
		if exited && p.process.ProcessState.Success() {
			p.step = min(p.step+1, len(containers)-1)
		}
		k.startContainer(p, containers[p.step])
	}
	wasReady := p.ready
	if p.ready = false; p.running() && phase == "Pending" {
		phase, state = "Running", `"running": {}`
		if probe := containers[p.step].ReadinessProbe.HTTPGet; probe.Path != "" {
			port := (&pod{host: p.host, spec: containers[p.step]}).port(probe.Port)
			_, err := k.request("GET", fmt.Sprintf("http://%s:%d%s", p.host.address, port, probe.Path), "")
			p.ready = err == nil
		}
	}
	if p.ready != wasReady || p.changed.IsZero() {
		p.changed = time.Now()
	}
	status := fmt.Sprintf(`{"metadata": {"uid": %q}, "status": {"phase": %q, "podIP": %q,
		"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}],
		"containerStatuses": [{"name": %q, "state": {%s}, "lastState": {%s}}]}}`, p.Metadata.UID, phase, p.host.address,
		map[bool]string{true: "True", false: "False"}[p.ready], p.changed.Format(time.RFC3339), p.Spec.Containers[0].Name, state, p.lastExit)
	if status != p.reported && k.call("PATCH", namespaced+"/pods/"+p.Metadata.Name+"/status", status, nil) == nil {
		p.reported = status
	}
}

// wildcard matches a listener on all addresses or on loopback, which the pods share here.
var wildcard = regexp.MustCompile(`(://|=)(?:127\.0\.0\.1)?:(\d+)`)

// mountable returns the ConfigMaps and Secrets as a host would mount them.
func (k *kubelet) mountable(h *host) manifests {
	m := manifests{}
	var configMaps, secrets struct{ Items []object }
	k.must("GET", namespaced+"/configmaps", "", &configMaps)
	k.must("GET", namespaced+"/secrets?fieldSelector=type%3DOpaque", "", &secrets)
	for _, o := range configMaps.Items {
		for key, value := range o.Data {
			o.Data[key] = wildcard.ReplaceAllString(value, "${1}"+h.address+":$2")
		}
		m["ConfigMap/"+o.Metadata.Name] = o
	}
	for _, o := range secrets.Items {
		for key, value := range o.Data {
			data, err := base64.StdEncoding.DecodeString(value)
			check(k.t, err)
			o.Data[key] = string(data)
		}
		m["Secret/"+o.Metadata.Name] = o
	}
	return m
}

func (k *kubelet) startContainer(p *podRun, c containerSpec) {
	h, m := p.host, k.mountable(p.host)
	if source := p.Spec.source("config"); p.Spec.Subdomain != "" && m[source].Data == nil {
		k.t.Errorf("after a reboot, %s could not mount %s", p.Metadata.Name, source)
	}
	p.mounted = m

	repository, _, _ := strings.Cut(c.Image, ":")
	check(k.t, os.Remove(h.root+"/usr/bin/sluice"))
	check(k.t, os.Link(cmp.Or(k.binaries[repository], k.image+"/usr/bin/sluice"), h.root+"/usr/bin/sluice"))

	const defaults = "/usr/share/sluice/image.properties" // Earlier charts leave its listener as it is.
	check(k.t, os.Remove(h.root+defaults))
	write(k.t, h.root+defaults, wildcard.ReplaceAllString(read(k.t, k.image+defaults), "${1}"+h.address+":$2"))

	check(k.t, os.RemoveAll(h.root+accountDir))
	for _, mount := range c.VolumeMounts {
		switch dir := h.root + mount.MountPath; {
		case mount.MountPath == accountDir:
			var request struct{ Status struct{ Token string } }
			k.must("POST", namespaced+"/serviceaccounts/"+p.Spec.ServiceAccountName+"/token", `{"spec": {}}`, &request)
			write(k.t, dir+"/token", request.Status.Token)
			write(k.t, dir+"/namespace", "test")
			write(k.t, dir+"/ca.crt", m["ConfigMap/kube-root-ca.crt"].Data["ca.crt"])
		case mount.Name == "rack":
			check(k.t, os.MkdirAll(dir, 0o755))
			check(k.t, os.Chmod(dir, 0o777))
		case mount.Name != "data":
			check(k.t, os.RemoveAll(dir))
		}
	}
	container := &pod{host: h, spec: c}
	container.mountVolumes(m, p.Spec.podSpec)
	fields := map[string]string{"spec.nodeName": p.node(), "status.hostIP": "127.0.0.1"}
	for key, value := range p.Metadata.Labels {
		fields["metadata.labels['"+key+"']"] = value
	}
	h.env = append(slices.Clone(k.imageEnv), "KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT=6443")
	p.process = k.spawn(p.Metadata.Name, h.command(slices.Concat(k.entrypoint, container.expand(m, fields))...))
}

const accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
