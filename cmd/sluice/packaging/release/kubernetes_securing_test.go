//go:build linux

package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const withSecurePort = withTLS + ",sasl.enabled=true,sasl.existingSecret=admin,securePort.enabled=true"

func TestChartSecurePort(t *testing.T) {
	t.Parallel()
	const all, own = "all", "namespace"
	const registry = "--set=registry.enabled=true,registry.allowAnonymous=true"
	for keepOpen, want := range map[bool]map[int]string{
		true:  {9092: own, 9095: own, 8080: own, 8081: own, 8082: own, 9404: own},
		false: {9095: all, 8080: all, 8082: all, 9404: own},
	} {
		m := render(t, withSecurePort, registry, `--set=config.super\.users=User:ops`, fmt.Sprint("--set=securePort.keepOpenPort=", keepOpen))
		got := reach(append(m["NetworkPolicy/sluice"].Spec.Ingress, m["NetworkPolicy/sluice-logins"].Spec.Ingress...))
		if !maps.Equal(got, want) {
			t.Errorf("with keepOpenPort=%t, the ports admit %v, want %v", keepOpen, got, want)
		}

		file := m.mounted(t, "config")["server.properties"]
		for _, open := range []string{"User:ops;User:ANONYMOUS", "allow.anonymous", "PLAINTEXT", ":9092", ":8081"} {
			if strings.Contains(file, open) != keepOpen {
				t.Errorf("with keepOpenPort=%t, %s is wrong in:\n%s", keepOpen, open, file)
			}
		}
	}

	const keep = withSecurePort + ",securePort.keepOpenPort=true"
	for values, message := range map[string]string{
		"--set=securePort.keepOpenPort=true":                   "needs securePort.enabled",
		"--set=securePort.enabled=true":                        "needs tls.enabled or sasl.enabled",
		keep + ",console.enabled=true":                         "console.allowAnonymous",
		keep + ",registry.enabled=true":                        "registry.allowAnonymous",
		keep + ",external.enabled=true,external.type=NodePort": "external.allowAnonymous",
	} {
		_, err := output(helmTemplate(t, values))
		contains(t, fmt.Sprint(err), message)
	}
	render(t, "--set=securePort=null")
}

// TestChartSecuresRunningPods replaces the pods with those of the guide's values and back. A client writes after each one.
func TestChartSecuresRunningPods(t *testing.T) {
	t.Parallel()
	guide, certificate := readPage(t, "security/running-cluster.md"), tlsSecret(t, "*.test.svc.cluster.local")
	values := []string{"--set=peer.existingSecret=peer,registry.enabled=true,registry.allowAnonymous=true"}
	revision := func(block string) manifests {
		flags := regexp.MustCompile(`--set=\S+`).FindAllString(strings.ReplaceAll(block, "--set ", "--set="), -1)
		m := render(t, slices.Concat(values, flags)...)
		m["Secret/sluice-tls"] = certificate
		m["Secret/sluice-admin"] = object{Data: map[string]string{"password": "secret"}}
		m["Secret/peer"] = object{Data: map[string]string{"secret": strings.Repeat("1", 32)}}
		return m
	}
	first := guide.block("keepOpenPort=true")
	open, both, secured := revision(""), revision(first), revision(first+guide.block("keepOpenPort=false"))

	n := newNetwork(t)
	pods := n.startCluster(open)
	client, _ := n.container()
	write(t, client.root+"/ca.crt", certificate.Data["ca.crt"])
	write(t, client.root+"/password", "secret")
	const broker = "-bsluice-broker-0.test.svc.cluster.local"
	anonymous := []string{broker + ":9092", "--timeout=1m"}
	admin := []string{broker + ":9095", "--timeout=1m", "--tls-ca=/ca.crt", "--user=admin", "--password-file=/password"}
	sent := []string{records}
	roll := func(m manifests, flags []string) {
		for i := range pods {
			pods[i].stop()
			pods[i] = n.startPod(m, i, pods[i])
			client.run(append([]string{"sluice", "cluster", "wait", "--healthy", "--nodes=3"}, flags...)...)

			sent = append(sent, fmt.Sprint("record ", len(sent), "."))
			produce := client.command(append([]string{"sluice", "produce", "orders"}, flags...)...)
			produce.Stdin = strings.NewReader(sent[len(sent)-1] + "\n")
			succeed(t, produce)
		}
	}
	registryStatus := func(scheme, port string, flags ...string) string {
		status, _ := n.command(append([]string{"curl", "-kso/dev/null", "-w%{http_code}", scheme + pods[0].address + port + "/subjects"}, flags...)...).Output()
		return string(status)
	}
	registries := func() string {
		return registryStatus("http://", ":8081") + " " + registryStatus("https://", ":8082") + " " + registryStatus("https://", ":8082", "-uadmin:secret")
	}

	roll(both, anonymous)
	contains(t, registries(), "200 200 200")
	roll(secured, admin)
	contains(t, registries(), "000 401 200")
	if client.command("sluice", "topic", "list", broker+":9092", "--timeout=2s").Run() == nil {
		t.Error("the old port is still open")
	}
	roll(both, admin)
	roll(open, anonymous)
	contains(t, client.run(append([]string{"sluice", "consume", "orders", "-e"}, anonymous...)...), sent...)
}

// shopScript writes a numbered record and a schema in each round, until the file $1 exists. $2 and $3 are the options of kcat and curl.
// Without -E, kcat exits if its first connection meets a killed broker, which librdkafka retries. A failed delivery still ends it.
const shopScript = `n=0
until [ -e "$1" ]; do
  n=$((n + 1))
  echo "$1-$n." | kcat -q -E -P -t orders -X enable.idempotence=true $2 || exit
  until curl -fsS -o /dev/null -m 10 --retry 30 --retry-delay 1 -H 'Content-Type: application/json' \
    -d '{"schema": "\"string\""}' $3/subjects/orders-value/versions; do
    case $? in 7 | 35 | 52 | 56) sleep 1 ;; *) exit 1 ;; esac # The connection has failed, as during a restart.
  done
  echo "sent $1-$n."
  sleep 0.5
done`

// securing follows docs/security/running-cluster.md with Helm.
type securing struct {
	*kubelet
	guide page
	sent  []string
}

// whileSending fails if the shop cannot write before, during or after an action.
func (s *securing) whileSending(login bool, action func()) {
	const domain = ".test.svc.cluster.local"
	kcat, curl := "-b sluice"+domain+":9092", "http://sluice-registry"+domain+":8081"
	if login {
		kcat = "-b sluice" + domain + ":9095 -X security.protocol=SASL_SSL -X ssl.ca.location=" + s.dir + "/brokers.crt " +
			"-X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password=secret"
		curl = "--cacert " + s.dir + "/brokers.crt -u alice:secret https://sluice-registry" + domain + ":8082"
	}

	stop := fmt.Sprint(s.dir, "/stop-", len(s.sent))
	write(s.t, s.dir+"/resolv.conf", "nameserver "+clientNameServer+"\n")
	shop := s.spawn("shop", s.command("unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf; PATH=/usr/bin:/bin; `+shopScript,
		s.dir+"/resolv.conf", stop, kcat, curl))
	awaitRounds := func() {
		want := strings.Count(shop.output(), "sent ") + 3
		s.until("the shop sends", func() bool { return shop.exited() || strings.Count(shop.output(), "sent ") >= want })
	}

	awaitRounds()
	action()
	awaitRounds()
	write(s.t, stop, "")
	for line := range strings.Lines(s.finish(shop, true)) {
		if record, ok := strings.CutPrefix(line, "sent "); ok {
			s.sent = append(s.sent, strings.TrimSpace(record))
		}
	}
}

// upgradeWith runs the guide's upgrade that has a text, and kills a broker once the first pod has been replaced.
func (s *securing) upgradeWith(text string) {
	words := strings.Fields(replace(s.t, s.guide.block(text), "sluice-*.tgz", artifact(s.t, ".tgz")))
	var args []string
	for _, word := range words[1:] {
		if word != `\` {
			args = append(args, word)
		}
	}

	pods := []string{"sluice-0", "sluice-1", "sluice-2"}
	before := s.uids(pods...)
	outdated := func(name string) bool { return slices.Contains(before, s.uids(name)[0]) }
	helm := s.helm(args...)
	s.until("a pod is replaced", func() bool {
		return helm.exited() || slices.ContainsFunc(pods, func(name string) bool { return !outdated(name) && s.latest[name].ready })
	})
	if helm.exited() {
		s.t.Fatalf("the upgrade has ended early:\n%s", helm.output())
	}

	victim := pods[slices.IndexFunc(pods, outdated)]
	s.mayStopSeveral = true
	s.crash(victim)
	delete(s.held, victim)
	s.finish(helm, true)
	s.mayStopSeveral = false
}

// exec runs a command of the guide in a pod.
func (s *securing) exec(line, input string) string {
	cmd := s.latest["sluice-0"].host.command(append(strings.Fields(strings.ReplaceAll(line, "'", "")), "--timeout=1m")...)
	cmd.Stdin = strings.NewReader(input)
	return succeed(s.t, cmd)
}

func TestKubernetesSecuresARunningRelease(t *testing.T) {
	t.Parallel()
	s := &securing{kubelet: newKubelet(t, time.Second), guide: readPage(t, "security/running-cluster.md")}
	certificate := tlsSecret(t, "*.test.svc.cluster.local").Data
	write(t, s.dir+"/brokers.crt", certificate["ca.crt"])
	s.createSecret("sluice-tls", certificate)
	s.createSecret("sluice-admin", map[string]string{"password": "the password"})
	s.finish(s.helm("install", "sluice", artifact(t, ".tgz"), allowAnonymous,
		"--set=image.repository=sluice,minReadySeconds=0,registry.enabled=true,registry.allowAnonymous=true"), true)
	s.exec("sluice topic create orders -p3", "")
	s.exec("sluice topic create payroll", "")
	contains(t, s.finish(s.upgrade("sluice", withSecurePort+",peer.allowPlaintext=true"), false), "needs securePort.keepOpenPort")

	s.whileSending(false, func() {
		s.upgradeWith("keepOpenPort=true")
		s.exec("sluice user create alice", "secret")
		s.exec(s.guide.line("sluice acl create"), "")
	})
	t.Log("both ports are open")

	s.whileSending(true, func() {
		s.exec("sluice apply -f -", s.exec("sluice acl suggest", ""))
		s.exec(s.guide.line("--principal '*' --yes"), "")
		s.upgradeWith("keepOpenPort=false")
		t.Log("the old port is closed")

		host := *s.latest["sluice-0"].host
		host.env = append(host.env, "SLUICE_USER=alice", "SLUICE_PASSWORD=secret")
		for _, topic := range []string{"orders", "payroll"} {
			_, err := output(host.command("sluice", "consume", topic, "-e", "--timeout=1m"))
			contains(t, fmt.Sprint(err), "TOPIC_AUTHORIZATION_FAILED")
		}
		for _, port := range []string{"9092", "8081"} {
			_, err := output(s.command("curl", "-sS", "http://"+host.address+":"+port))
			contains(t, fmt.Sprint(err), "exit status 7")
		}
		s.finish(s.helm("rollback", "sluice", "2"), true)
	})

	s.whileSending(false, func() {
		contains(t, s.exec("sluice acl list --principal alice", ""), "orders")
		s.exec("sluice acl delete --principal alice --yes", "")
		s.finish(s.helm("rollback", "sluice", "1"), true)
	})
	contains(t, s.exec("sluice consume orders -e", ""), s.sent...)
	t.Logf("all %d records are there", len(s.sent))
}
