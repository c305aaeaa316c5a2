package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// object has the fields of Kubernetes objects that the tests read.
type object struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Data     map[string]string
	Spec     struct {
		ServiceName              string
		PublishNotReadyAddresses bool
		MaxUnavailable           int
		Template, PodSelector    json.RawMessage
		Ingress                  []ingressRule
		Groups                   []struct{ Rules []struct{ Expr string } }
	}
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers      []containerSpec
	Volumes         []struct {
		Name      string
		ConfigMap struct{ Name string }
		Secret    struct {
			SecretName  string
			DefaultMode os.FileMode
		}
	}
}

type probe struct{ HTTPGet struct{ Path, Port string } }

type containerSpec struct {
	Name, Image string
	Args        []string
	Env         []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef                      struct{ FieldPath string }
			SecretKeyRef, ConfigMapKeyRef struct{ Name, Key string }
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
}

// manifests holds objects by "Kind/name". Secrets are decoded.
type manifests map[string]object

func helmTemplate(t *testing.T, args ...string) *exec.Cmd {
	return exec.Command("helm", append([]string{"template", "sluice", artifact(t, ".tgz"), "-n", "test",
		"--set=image.repository=sluice"}, args...)...)
}

func render(t *testing.T, args ...string) manifests {
	m := manifests{}
	for decoder := yaml.NewDecoder(strings.NewReader(succeed(t, helmTemplate(t, args...)))); ; {
		var document map[string]any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return m
		}
		check(t, err)
		data, err := json.Marshal(document)
		check(t, err)
		var o object
		check(t, json.Unmarshal(data, &o))
		if o.Kind == "Secret" {
			for key, value := range o.Data {
				data, err := base64.StdEncoding.DecodeString(value)
				check(t, err)
				o.Data[key] = string(data)
			}
		}
		m[o.Kind+"/"+o.Metadata.Name] = o
	}
}

// mounted returns the files of a volume of the brokers.
func (m manifests) mounted(t *testing.T, volume string) map[string]string {
	var template struct{ Spec podSpec }
	check(t, json.Unmarshal(m["StatefulSet/sluice"].Spec.Template, &template))
	return m[template.Spec.source(volume)].Data
}

// source returns the "Kind/name" of a volume's ConfigMap or Secret, or "".
func (s podSpec) source(volume string) string {
	for _, v := range s.Volumes {
		switch {
		case v.Name != volume:
		case v.ConfigMap.Name != "":
			return "ConfigMap/" + v.ConfigMap.Name
		case v.Secret.SecretName != "":
			return "Secret/" + v.Secret.SecretName
		}
	}
	return ""
}

// pod runs the rendered container, with unchanged settings, in the unpacked image.
type pod struct {
	*host
	spec containerSpec
	stop func()
}

// startPod starts a pod at a new address. It takes over the volume of previous, or gets an empty one.
func (n *network) startPod(m manifests, ordinal int, previous *pod) *pod {
	set := m["StatefulSet/sluice"]
	if !m["Service/"+set.Spec.ServiceName].Spec.PublishNotReadyAddresses {
		n.t.Fatal("a starting pod would have no DNS name")
	}
	var template struct{ Spec podSpec }
	check(n.t, json.Unmarshal(set.Spec.Template, &template))
	h, config := n.container(fmt.Sprintf("sluice-%d.%s.%s.svc.cluster.local", ordinal, set.Spec.ServiceName, set.Metadata.Namespace),
		fmt.Sprintf("sluice-broker-%d.%s.svc.cluster.local", ordinal, set.Metadata.Namespace), fmt.Sprintf("broker-%d.external.test", ordinal))
	p := &pod{host: h, spec: template.Spec.Containers[0]}
	h.user = fmt.Sprintf("%d:%d", template.Spec.SecurityContext.RunAsUser, template.Spec.SecurityContext.RunAsGroup)
	check(n.t, os.Chmod(h.root+"/tmp", 0o555)) // The root file system is read-only.
	if previous != nil {
		tool(n.t, "mv", "-T", previous.root+dataDir, h.root+dataDir)
	}
	p.mountVolumes(m, template.Spec)
	fields := map[string]string{"metadata.labels['apps.kubernetes.io/pod-index']": fmt.Sprint(ordinal)}
	p.stop = h.start(append(config.Entrypoint, p.expand(m, fields)...)...)
	return p
}

// expand adds the container's variables to the host's, and returns its arguments.
func (p *pod) expand(m manifests, fields map[string]string) (args []string) {
	var references []string
	for _, e := range p.spec.Env {
		value := strings.NewReplacer(references...).Replace(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath] +
			m["Secret/"+e.ValueFrom.SecretKeyRef.Name].Data[e.ValueFrom.SecretKeyRef.Key] +
			m["ConfigMap/"+e.ValueFrom.ConfigMapKeyRef.Name].Data[e.ValueFrom.ConfigMapKeyRef.Key]
		references = append(references, "$("+e.Name+")", value)
		p.env = append(p.env, e.Name+"="+value)
	}
	for _, arg := range p.spec.Args {
		args = append(args, strings.NewReplacer(references...).Replace(arg))
	}
	return args
}

// mountVolumes writes ConfigMaps and Secrets with the kubelet's owners, modes and symbolic links.
func (p *pod) mountVolumes(m manifests, spec podSpec) {
	dirs := make(map[string]string)
	for _, mount := range p.spec.VolumeMounts {
		dirs[mount.Name] = mount.MountPath
	}
	for _, v := range spec.Volumes {
		data, mode := m["ConfigMap/"+v.ConfigMap.Name].Data, os.FileMode(0o644)
		if v.Secret.SecretName != "" {
			data, mode = m["Secret/"+v.Secret.SecretName].Data, v.Secret.DefaultMode
		}
		if dirs[v.Name] == "" {
			continue
		}
		for key, value := range data {
			name := filepath.Join(p.root, dirs[v.Name], "..data", key)
			write(p.t, name, value)
			check(p.t, errors.Join(os.Chmod(name, mode), os.Chown(name, 0, spec.SecurityContext.FSGroup),
				os.Symlink("..data/"+key, filepath.Join(p.root, dirs[v.Name], key))))
		}
	}
}

func (p *pod) port(name string) int {
	for _, port := range p.spec.Ports {
		if port.Name == name {
			return port.ContainerPort
		}
	}
	p.t.Fatalf("the container has no port %q", name)
	return 0
}

// awaitPods waits for all probes and for a healthy cluster.
func (n *network) awaitPods(pods []*pod) {
	n.t.Helper()
	for _, p := range pods {
		for _, probe := range []probe{p.spec.StartupProbe, p.spec.LivenessProbe, p.spec.ReadinessProbe} {
			n.get(p.host, p.port(probe.HTTPGet.Port), probe.HTTPGet.Path)
		}
	}
	pods[0].run("sluice", "cluster", "wait", "--healthy", "--timeout=90s", fmt.Sprint("--nodes=", len(pods)))
}

func (n *network) startCluster(m manifests) []*pod {
	pods := []*pod{n.startPod(m, 0, nil), n.startPod(m, 1, nil), n.startPod(m, 2, nil)}
	n.awaitPods(pods)
	pods[0].roundTrip()
	return pods
}
