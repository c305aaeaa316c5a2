package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	withTLS       = "--set=tls.enabled=true,tls.existingSecret=tls"
	withSASL      = "--set=sasl.enabled=true,sasl.existingSecret=admin"
	withExternal  = `--set-json=external={"enabled":true,"host":"broker-{id}.external.test"}`
	withNodePorts = "--set=external.enabled=true,external.type=NodePort,external.bootstrap.enabled=true"
	withHTTP      = "--set=console.enabled=true,console.ingress.host=console.test,registry.enabled=true,networkPolicy.enabled=true"
	withPodValues = "--set=podLabels.team=a,serviceAccount.annotations.role=a,service.annotations.a=b,image.digest=" +
		"sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef," +
		"affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=region"
	withMonitoring = "--set=monitoring.podMonitor=true,monitoring.alerts=true,monitoring.dashboard=true," +
		"networkPolicy.monitoring[0].namespaceSelector.matchLabels.team=monitoring"
	// withoutPolicy is a choice that an upgrade from a chart before 0.13 needs.
	withoutPolicy = "--set=networkPolicy.enabled=false"
)

func TestChartValues(t *testing.T) {
	t.Parallel()
	lint := []string{"lint", "--strict", artifact(t, ".tgz"), "--set=image.repository=sluice"}
	tool(t, "helm", lint...)
	tool(t, "helm", append(lint, withTLS, withSASL, withExternal, withMonitoring, "--set=antiAffinity=preferred,rackLabel=zone")...)

	m := render(t, `--set-json=config={"log.retention.bytes":107374182400,"auto.create.topics.enable":false,"broker.rack":"a\\b\nc=d"}`)
	contains(t, m.mounted(t, "config")["server.properties"],
		"log.retention.bytes=107374182400\n", "auto.create.topics.enable=false\n", `broker.rack=a\\b\nc=d`)
	if n := m["PodDisruptionBudget/sluice"].Spec.MaxUnavailable; n != 1 {
		t.Errorf("the disruption budget is %d", n)
	}
	template := func(args ...string) string { return string(render(t, args...)["StatefulSet/sluice"].Spec.Template) }
	ports := withNodePorts + ",external.allowAnonymous=true"
	if base := template(ports); base != template(ports, "--set=replicas=5") || base == template(ports, `--set=config.num\.partitions=2`) ||
		base == template(ports, "--set=external.firstNodePort=32000") {
		t.Error("a changed setting must restart the pods, and scaling must not")
	}
	for arg, message := range map[string]string{
		"--set=image.repository=": "set image.repository",
		`--set-json=config={"log.flush.interval.ms":9223372036854775807}`: "in quotes",
		"--set=stoppedNodes={3}":                                            "the id of no broker",
		"--set=monitoring.podMonitor=true":                                  "networkPolicy.monitoring=",
		"--set=defaultsVersion=null,networkPolicy.enabled=false":            "--reset-then-reuse-values",
		"--set=replicas=2":                                                  "1 or at least 3",
		"--set=tls.enable=true":                                             "not allowed",
		"--set=tls.enabled=true":                                            "needs tls.existingSecret",
		"--set=tls.clientAuth=required":                                     "needs tls.enabled",
		"--set=sasl.enabled=true":                                           "needs sasl.existingSecret",
		"--set=external.enabled=true":                                       "must contain {id}",
		`--set=config.log\.dirs=/data`:                                      "remove log.dirs from config",
		withExternal:                                                        "full access",
		"--set=console.enabled=true":                                        "needs sasl.enabled",
		"--set=controllers.replicas=2":                                      "controllers/replicas",
		"--set=objectStorage.url=s3://b":                                    "needs objectStorage.existingSecret",
		"--set=objectStorage.url=gs://b":                                    "needs objectStorage.existingSecret",
		"--set=objectStorage.url=azblob://c,objectStorage.existingSecret=s": "needs objectStorage.account",
		"--set=objectStorage.url=azblob://c,objectStorage.account=a,objectStorage.credentials=workload-identity": "in podLabels",
		`--set=config.sluice\.remote\.secret\.access\.key=k`:                                                     "stored in a ConfigMap",
	} {
		_, err := output(helmTemplate(t, arg))
		contains(t, fmt.Sprint(err), message)
	}
}

func TestChartPeerChange(t *testing.T) {
	t.Parallel()
	files := render(t, withTLS, withSASL, "--set=peer.existingSecret=new,peer.previousSecret=old,peer.allowPlaintext=true").mounted(t, "config")
	contains(t, files["server.properties"], "sluice.peer.previous.file=/etc/sluice/config/previous.properties", "sluice.http.metrics=authorized")
	contains(t, files["previous.properties"], "sluice.peer.secret.file=/etc/sluice/previous-peer/secret\n", "CONTROLLER:PLAINTEXT")
	if plain := render(t).mounted(t, "config")["server.properties"]; strings.Contains(plain, "previous") {
		t.Errorf("a release without a change accepts previous settings:\n%s", plain)
	}
}

// TestChartObjectStorage lets the broker check its settings. It contacts no object store.
func TestChartObjectStorage(t *testing.T) {
	t.Parallel()
	m := render(t, "--set=objectStorage.url=s3://bucket/prefix,objectStorage.endpoint=http://127.0.0.1:9000,objectStorage.region=r",
		"--set=objectStorage.pathStyle=true,objectStorage.uploadIntervalMs=10000000,objectStorage.enableByDefault=true,objectStorage.existingSecret=s3")
	m["Secret/s3"] = object{Data: map[string]string{"access-key-id": "id", "secret-access-key": "key"}}
	var template struct{ Spec podSpec }
	check(t, json.Unmarshal(m["StatefulSet/sluice"].Spec.Template, &template))
	h, _ := newNetwork(t).container()
	p := &pod{host: h, spec: template.Spec.Containers[0]}
	p.mountVolumes(m, template.Spec)
	file := p.expand(m, map[string]string{"metadata.labels['apps.kubernetes.io/pod-index']": "0"})[1]
	contains(t, strings.Join(strings.Fields(h.run("sluice", "config", "print", file)), " "), "sluice.remote.url s3://bucket/prefix",
		"sluice.remote.endpoint http://127.0.0.1:9000", "sluice.remote.region r", "sluice.remote.path.style true",
		"sluice.remote.upload.interval.ms 10000000", "sluice.remote.storage.enable.default true", "sluice.remote.access.key.id ",
		"sluice.remote.secret.access.key ")
	lint, _ := h.command("sluice", "config", "lint", file).CombinedOutput()
	if strings.Contains(string(lint), "sluice.remote.") {
		t.Errorf("the broker objects to the settings:\n%s", lint)
	}
}

// TestChartOnOtherClouds renders the manual's values.
func TestChartOnOtherClouds(t *testing.T) {
	t.Parallel()
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(read(t, "../../../../docs/backup-and-migration/clouds.md"), -1)
	for i, want := range [][]string{
		{"url=azblob://sluice/production\n", "account=acme\n", "credentials=workload-identity\n", `"azure.workload.identity/use":"true"`},
		{"url=gs://acme-sluice/production\n", "credentials=iam\n"},
	} {
		file := filepath.Join(t.TempDir(), "values.yaml")
		check(t, os.WriteFile(file, []byte(examples[i][1]), 0o600))
		m := render(t, "--values="+file)
		contains(t, m.mounted(t, "config")["server.properties"]+string(m["StatefulSet/sluice"].Spec.Template), want...)
	}
	m := render(t, "--set=objectStorage.url=azblob://sluice,objectStorage.account=acme,objectStorage.existingSecret=key")
	if pod := string(m["StatefulSet/sluice"].Spec.Template); strings.Contains(pod, "access-key-id") || !strings.Contains(pod, "secret-access-key") {
		t.Errorf("with the key of an Azure account, the pod is %s", pod)
	}
}

func TestChartEmptyVolume(t *testing.T) {
	t.Parallel()
	n, m := newNetwork(t), render(t)
	pods := n.startCluster(m)
	pods[0].stop()
	pods[0] = n.startPod(m, 0, nil)
	n.awaitPods(pods)
	awaitReplica(pods[0].host, dataDir+"/data")
	contains(t, read(t, pods[0].root+dataDir+"/data/meta.properties"), "node.id=0")

	// Now the new replicas are part of every majority.
	pods[1].stop()
	pods[0].consume()
	pods[0].run("sluice", "topic", "delete", "orders", "--yes", "--timeout=1m")
}

func TestChartScaleUp(t *testing.T) {
	t.Parallel()
	const anyDisk = `--set=config.sluice\.balancer\.min\.free\.percent=0` // The pods use the host's disk.
	n, one, four := newNetwork(t), render(t, anyDisk, "--set=replicas=1"), render(t, anyDisk, "--set=replicas=4")
	four["Secret/sluice-peer"] = one["Secret/sluice-peer"]
	pods := []*pod{n.startPod(one, 0, nil)}
	pods[0].roundTrip()
	pods = append(pods, n.startPod(four, 1, nil), n.startPod(four, 2, nil), n.startPod(four, 3, nil))
	n.awaitPods(pods)
	pods[0].stop()
	pods[0] = n.startPod(four, 0, pods[0])
	n.awaitPods(pods)
	pods[3].consume()

	// The topic of the single broker gets two more replicas.
	eventually(t, func() error {
		text := pods[3].run("sluice", "topic", "describe", "orders", "-ojson", "--timeout=1m")
		if !strings.Contains(text, `"replicas": 3`) {
			return fmt.Errorf("the topic has not got three replicas: %s", text)
		}
		return nil
	})
}

func tlsSecret(t testing.TB, moreNames ...string) object {
	names := append(moreNames, "*.sluice-brokers.test.svc.cluster.local", "*.safe-sluice-brokers.test.svc.cluster.local", "*.external.test")
	dir := t.TempDir()
	tool(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=broker",
		"-addext", "subjectAltName=DNS:"+strings.Join(names, ",DNS:"),
		"-addext", "extendedKeyUsage=serverAuth,clientAuth", "-keyout", dir+"/key", "-out", dir+"/crt")
	key, certificate := read(t, dir+"/key"), read(t, dir+"/crt")
	return object{Data: map[string]string{"tls.key": key, "tls.crt": certificate, "ca.crt": certificate, "both.pem": key + certificate}}
}

func TestChartSecurity(t *testing.T) {
	t.Parallel()
	const password = `a,b]c\d $e`
	for name, c := range map[string]struct {
		values      string
		credentials []string
	}{
		"SASL": {withSASL, []string{"--user=admin", "--password-file=/password"}},
		"mTLS": {"--set=tls.clientAuth=required,tls.combinedKey=both.pem", []string{"-Xssl.keystore.location=/both.pem"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, m := newNetwork(t), render(t, withTLS, withExternal, c.values)
			m["Secret/tls"], m["Secret/admin"] = tlsSecret(t), object{Data: map[string]string{"password": password}}
			pods := n.startCluster(m)
			client, _ := n.container()
			write(t, client.root+"/password", password)
			for key, value := range m["Secret/tls"].Data {
				write(t, client.root+"/"+key, value)
			}
			for _, listener := range []string{"kafka", "external"} {
				consume := []string{"sluice", "consume", "orders", "-e", "--tls-ca=/ca.crt",
					"-b", fmt.Sprint("broker-1.external.test:", pods[1].port(listener))}
				contains(t, client.run(append(consume, c.credentials...)...), records)
				if client.command(append(consume, "--timeout=2s")...).Run() == nil {
					t.Errorf("port %s accepts an anonymous client", listener)
				}
			}
			checkScrape(t, n, pods)
		})
	}
}

func TestChartSecretSettings(t *testing.T) {
	t.Parallel()
	with := func(password string) manifests {
		return render(t, `--set-json=config={"ssl.key.password":"`+password+`","ssl.keystore.password":"${env:P}"}`)
	}
	m := with("hunter2")
	contains(t, m.mounted(t, "config")["server.properties"],
		"ssl.key.password=${dir:/etc/sluice/secret-config:ssl.key.password}\n", "ssl.keystore.password=${env:P}\n")
	if got := m.mounted(t, "secret-config"); len(got) != 1 || got["ssl.key.password"] == "" {
		t.Errorf("the Secret has %v", got)
	}
	if string(m["StatefulSet/sluice"].Spec.Template) == string(with("other")["StatefulSet/sluice"].Spec.Template) {
		t.Error("a changed password must restart the pods")
	}
}

func TestChartKeepsAntiAffinity(t *testing.T) {
	t.Parallel()
	m := render(t, "--set=affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=region")
	contains(t, string(m["StatefulSet/sluice"].Spec.Template), `"region"`, `"kubernetes.io/hostname"`)
}

func TestChartAddresses(t *testing.T) {
	t.Parallel()
	const own, ofPod = "CLIENT://sluice-broker-$(POD_INDEX).test.svc.", "CLIENT://sluice-$(POD_INDEX).sluice-brokers.test.svc."
	for values, want := range map[string]string{
		"--set=service.perBroker=auto": own, "--set=service.perBroker=null": own, "--set=service.perBroker=false": ofPod,
		withTLS: ofPod, withTLS + ",service.perBroker=true": own,
	} {
		m := render(t, values, "--set=controllers.replicas=3")
		contains(t, string(m["StatefulSet/sluice"].Spec.Template), want)
		for _, service := range []string{"sluice-broker-2", "sluice-controller-2"} {
			if m["Service/"+service].Spec.PublishNotReadyAddresses != (want == own) {
				t.Errorf("%s gives the wrong Service %s", values, service)
			}
		}
	}
}

func TestChartConfigHookIsOptional(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]bool{
		"image.tag=0.12.0": true, "image.tag=latest": true, "hooks.checkConfig=null": true, "image.tag=0.11.0": false, "hooks.checkConfig=false": false,
		"image.tag=0.11.0-devel": false, "image.tag=0.11.0-0.20270101000000-21fbca5b0000": false, "image.tag=0.110.0": true,
		// A key without a value in a file of values is null.
		"image.tag=null": true, "extraEnv=null": true, "extraVolumes=null": true, "extraVolumeMounts=null": true,
	} {
		if _, got := render(t, "--set="+values)["Job/sluice-check-config"]; got != want {
			t.Errorf("with %s, the hook exists: %t", values, got)
		}
	}
}

// TestChartConfigHookResolvesResources: the kubelet starts no container with a variable that refers to an unknown one.
func TestChartConfigHookResolvesResources(t *testing.T) {
	t.Parallel()
	m := render(t, `--set-json=extraEnv=[{"name":"LIMIT","valueFrom":{"resourceFieldRef":{"containerName":"sluice","resource":"limits.memory"}}}]`)
	for _, name := range []string{"StatefulSet/sluice", "Job/sluice-check-config"} {
		var template struct{ Spec podSpec }
		check(t, json.Unmarshal(m[name].Spec.Template, &template))
		contains(t, string(m[name].Spec.Template), fmt.Sprintf(`"containerName":%q`, template.Spec.Containers[0].Name))
	}
}
