package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// mirrorResponses returns its error codes in turn and repeats the last one. A nil code is a success.
type mirrorResponses []*kerr.Error

func (m *mirrorResponses) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	resp := &mirrors.Response{Mirrors: make([]mirrors.Status, 1)}
	if code := (*m)[0]; code != nil {
		resp.ErrorCode, resp.ErrorMessage = code.Code, &code.Description
	}
	if len(*m) > 1 {
		*m = (*m)[1:]
	}
	return resp, nil
}

func TestMirrorRequestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &env{ctx: t.Context(), stderr: io.Discard}
		e.timeout = 10 * time.Second
		for i, c := range []struct {
			action    mirrors.Action
			responses mirrorResponses
			exit      int
		}{
			{mirrors.Pause, mirrorResponses{kerr.NotController, kerr.RequestTimedOut, nil}, 0},
			{mirrors.Pause, mirrorResponses{kerr.RequestTimedOut}, exitUnreachable},
			{mirrors.Create, mirrorResponses{kerr.NetworkException, nil}, exitFailed},
			{mirrors.Create, mirrorResponses{kerr.RequestTimedOut, kerr.DuplicateResource}, exitConflict},
			{mirrors.Delete, mirrorResponses{kerr.RequestTimedOut, kerr.ResourceNotFound}, 0},
			{mirrors.Delete, mirrorResponses{kerr.ResourceNotFound}, exitNotFound},
		} {
			started := time.Now()
			_, err := e.mirrorRequest(&c.responses, &mirrors.Request{Action: c.action, Name: "old"})
			if e.exit(err) != c.exit || time.Since(started) > e.timeout {
				t.Errorf("case %d: got %v after %v, want exit %d", i, err, time.Since(started), c.exit)
			}
		}
	})
}

func TestReassignmentWaitOutlastsRestart(t *testing.T) {
	isolated(t, func(t *testing.T) {
		data := t.TempDir()
		f := startIn(t, data, "node.id=1")
		f.ok("", "topic", "create", "orders")
		e := &env{ctx: t.Context(), environ: f.env, surroundings: testSurroundings, stderr: io.Discard}
		e.timeout, e.bootstrap = time.Minute, []string{f.addr}
		err := e.admin(func(ctx context.Context, c *client) error {
			if _, err := c.brokers(ctx); err != nil {
				return err
			}
			f.stop()
			done := make(chan error, 1)
			go func() { done <- e.arrived(ctx, c, []moveRow{{Topic: "orders", To: []int32{1}}}) }()
			for addr := ""; addr == "" && pause(ctx, firstLook); {
				addr, _ = c.dialer.failed()
			}
			startIn(t, data, "node.id=1", "listeners=PLAINTEXT://"+f.addr)
			return <-done
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestMissingLoginIsNotRetried(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithSASL(t, t.TempDir())
		for _, command := range []string{"cluster status", "cluster health"} {
			r := f.background(nil, strings.Fields(command+" --timeout 1h")...)
			if code := r.wait(); code != exitUnreachable || !strings.Contains(r.errOut.String(), "a login (--user)") {
				t.Errorf("%s: exit %d: %s", command, code, r.errOut.String())
			}
		}
	})
}
