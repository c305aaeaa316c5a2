//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// controlPlane is etcd, an API server and a controller manager in a network namespace that has only loopback.
type controlPlane struct {
	*host
	dir, token string
	http       *http.Client
}

func newControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{host: newHost(t), dir: t.TempDir(), token: rand.Text()}
	key, certificate, kubeconfig := c.dir+"/key", c.dir+"/ca.crt", c.dir+"/kubeconfig"
	tool(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=apiserver",
		"-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)
	write(t, c.dir+"/tokens", c.token+",admin,admin,system:masters\n")
	write(t, kubeconfig, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": %q}}],
		"users": [{"name": "c", "user": {"token": %q}}],
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "c", "namespace": "test"}}]}`, certificate, c.token))
	check(t, os.Chmod(kubeconfig, 0o600))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, certificate)))
	c.http = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: c.dial, TLSClientConfig: &tls.Config{RootCAs: roots}}}
	t.Cleanup(c.http.CloseIdleConnections)
	c.env = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + c.dir, "PATH=" + os.Getenv("PATH")}

	c.daemon("etcd", "--data-dir="+c.dir+"/etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379",
		"--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380",
		"--initial-advertise-peer-urls=http://127.0.0.1:2380", "--initial-cluster=default=http://127.0.0.1:2380")
	c.awaitOK("http://127.0.0.1:2379/health")
	c.daemon("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--watch-cache=false", // It needs progress notifications, which etcd 3.4.16 does not send on request.
		"--endpoint-reconciler-type=none", "--tls-cert-file="+certificate, "--tls-private-key-file="+key,
		"--token-auth-file="+c.dir+"/tokens", "--authorization-mode=RBAC", "--service-cluster-ip-range=192.0.2.0/24",
		"--service-account-issuer=https://127.0.0.1:6443", "--service-account-key-file="+certificate, "--service-account-signing-key-file="+key)
	c.awaitOK("https://127.0.0.1:6443/readyz")
	c.daemon("kube-controller-manager", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0", "--root-ca-file="+certificate,
		"--controllers=statefulset,job,disruption,serviceaccount,garbagecollector,pvc-protection,root-ca-cert-publisher")
	c.must("POST", "/api/v1/namespaces", `{"metadata": {"name": "test", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`, nil)
	eventually(t, func() error { return c.call("GET", namespaced+"/configmaps/kube-root-ca.crt", "", nil) })
	return c
}

const namespaced = "/api/v1/namespaces/test"

func (c *controlPlane) dial(_ context.Context, network, address string) (conn net.Conn, err error) {
	err = c.inNamespace(func() (err error) {
		conn, err = net.DialTimeout(network, address, time.Minute)
		return err
	})
	return conn, err
}

// inNamespace lets a function open a socket in the namespace. Its thread stays locked, so it ends with the goroutine.
func (c *controlPlane) inNamespace(open func() error) (err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		var namespace *os.File
		if namespace, err = os.Open("/var/run/netns/" + c.namespace); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			err = open()
		}
	}()
	<-done
	return err
}

// request returns the body of a successful response.
func (c *controlPlane) request(method, url, body string) ([]byte, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if req.URL.Port() == "6443" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if req.Header.Set("Content-Type", "application/json"); method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, data)
	}
	return data, err
}

func (c *controlPlane) awaitOK(url string) {
	c.t.Helper()
	eventually(c.t, func() error {
		_, err := c.request("GET", url, "")
		return err
	})
}

// call sends a request to the API server.
func (c *controlPlane) call(method, path, body string, result any) error {
	data, err := c.request(method, "https://127.0.0.1:6443"+path, body)
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(data, result)
}

func (c *controlPlane) must(method, path, body string, result any) {
	c.t.Helper()
	check(c.t, c.call(method, path, body, result))
}

// process is a command whose output can be read while it runs.
type process struct {
	*exec.Cmd
	t    testing.TB
	log  string
	done chan struct{}
}

func (c *controlPlane) spawn(name string, cmd *exec.Cmd) *process {
	log, err := os.CreateTemp(c.dir, name)
	check(c.t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	check(c.t, cmd.Start())
	p := &process{cmd, c.t, log.Name(), make(chan struct{})}
	go func() {
		cmd.Wait()
		close(p.done)
	}()
	c.t.Cleanup(func() {
		if p.kill(); c.t.Failed() {
			text := p.output()
			c.t.Logf("end of the output of %s:\n%s", name, text[max(len(text)-3000, 0):])
		}
	})
	return p
}

func (p *process) kill() {
	p.Process.Kill()
	<-p.done
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) output() string { return read(p.t, p.log) }

func (c *controlPlane) daemon(args ...string) { c.spawn(args[0], c.command(args...)) }
