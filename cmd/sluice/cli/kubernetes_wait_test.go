package cli

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// meshProxy accepts each connection. Until the delay is over it closes them or lets them hang, and then it forwards them.
func meshProxy(t *testing.T, broker string, hangs bool, delay time.Duration) string {
	t.Helper()
	listener, err := listenLoopback()
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})

	opens := time.Now().Add(delay)
	serve := func(conn net.Conn) {
		defer conn.Close()
		defer context.AfterFunc(t.Context(), func() { _ = conn.Close() })()
		if time.Now().After(opens) {
			relayTo(t.Context(), conn, broker)
		} else if hangs {
			_, _ = io.Copy(io.Discard, conn)
		}
	}
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			running.Go(func() { serve(conn) })
		}
	})
	return listener.Addr().String()
}

// relayTo ends at the first error of either side.
func relayTo(ctx context.Context, conn net.Conn, address string) {
	upstream, err := dialTCP(ctx, "tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(upstream, conn)
		_ = upstream.Close()
	}()
	_, _ = io.Copy(conn, upstream)
}

// checkPods runs the last check of the roll.
func checkPods(t *testing.T, address string, login loginFlags, environ ...string) (said string, err error) {
	t.Helper()
	var out buffer
	e := &env{ctx: t.Context(), environ: environ, surroundings: testSurroundings, stdout: &out, stderr: &out}
	e.bootstrap, e.timeout, e.login = []string{address}, time.Minute, login

	err = e.checkNoBrokerIsLeftOut(&kube.Roll{Release: kube.Release{Revision: new(kube.Revision)}})
	return out.String(), err
}

const uncheckedPods = "failed to check that every broker has a pod"

func TestHookTakesNoAcceptedConnectionForAResponse(t *testing.T) {
	isolated(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		plain := start(t)
		secured := startWithSASL(t, t.TempDir(), "listeners=SASL_SSL://127.0.0.1:0", "ssl.keystore.location="+ca.Issue(t, "broker").File)

		for broker, login := range map[string]loginFlags{plain.addr: {}, secured.addr: {ca: ca.File, user: "admin"}} {
			for _, hangs := range []bool{false, true} {
				said, err := checkPods(t, meshProxy(t, broker, hangs, time.Hour), login, "SLUICE_PASSWORD=secret")
				if err == nil || codeOf(err) != exitConflict || !strings.Contains(err.Error(), "cannot confirm") {
					t.Errorf("%+v, hangs %t: silence gives %v and %q", login, hangs, err, said)
				}

				said, err = checkPods(t, meshProxy(t, broker, hangs, 5*time.Second), login, "SLUICE_PASSWORD=secret")
				if err != nil || strings.Contains(said, uncheckedPods) {
					t.Errorf("%+v, hangs %t: a late response gives %v and %q", login, hangs, err, said)
				}
			}
		}
	})
}

func TestRejectedHookPassesTheRoll(t *testing.T) {
	isolated(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		keys := "ssl.keystore.location=" + ca.Issue(t, "broker").File
		withLogins := startWithSASL(t, t.TempDir(), "listeners=SASL_SSL://127.0.0.1:0", keys).addr
		mutual := start(t, "listeners=SSL://127.0.0.1:0", keys, "ssl.client.auth=required", "ssl.truststore.location="+ca.File).addr

		for name, c := range map[string]struct {
			broker string
			login  loginFlags
		}{
			"outdated password":     {withLogins, loginFlags{ca: ca.File, user: "admin"}},
			"no login":              {withLogins, loginFlags{ca: ca.File}},
			"outdated CA":           {withLogins, loginFlags{ca: testcert.NewCA(t).File, user: "admin"}},
			"no client certificate": {mutual, loginFlags{ca: ca.File}},
		} {
			said, err := checkPods(t, c.broker, c.login, "SLUICE_PASSWORD=outdated")
			if err != nil || !strings.Contains(said, uncheckedPods) || strings.Contains(said, "waiting") {
				t.Errorf("%s: got %v and %q", name, err, said)
			}
		}
	})
}
