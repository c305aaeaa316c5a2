package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
)

const (
	// stoppedVariable lists the ids of the chart's stoppedNodes. A container reads it from a ConfigMap when it starts.
	stoppedVariable = "SLUICE_STOPPED_NODES"
	stoppedText     = "this broker is not serving: it is listed in stoppedNodes"
)

// IsStopped reports whether this container must run without its broker.
func IsStopped(getenv func(string) string) bool {
	id := getenv("KAFKA_NODE_ID")
	return id != "" && slices.Contains(strings.Split(getenv(stoppedVariable), ","), id)
}

// Idle takes the place of the broker until ctx ends: the pod is alive, and not ready. It opens no data directory.
func Idle(ctx context.Context, addr string) error {
	socket, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("listen for the pod's probes: %w", err)
	}

	server := &http.Server{ReadHeaderTimeout: requestTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/livez" {
			http.Error(w, stoppedText, http.StatusServiceUnavailable)
		}
	})}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()

	if err := server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// decideStops replaces the pods whose brokers must stop or start again. The zero value means that none is left.
//
// A pod is replaced only once: its successor has the current list, even before it responds.
func (r *Roll) decideStops(sets []statefulSet, ask func(pod) verdict) (d decision) {
	var found []string
	for _, s := range sets {
		for _, p := range s.pods {
			name := p.Metadata.Name
			found = append(found, name)
			wanted, terminating := slices.Contains(r.Stopped, name), p.Metadata.DeletionTimestamp != ""
			stopped := !terminating && p.running() && !p.ready() && ask(p).stopped
			switch {
			case !wanted && len(r.Stopped) > 0 && slices.Contains(r.deleted, name) && (terminating || !p.running()):
				d.waitFor = p.explain("has not started yet")
			case stopped == wanted:
			case terminating:
				d.waitFor = name + " is terminating"
			case !slices.Contains(r.deleted, name):
				return decision{replace: &p}
			case stopped:
				return decision{refusal: fmt.Errorf("%w: the new pod %s runs without its broker, although stoppedNodes does not list it; "+
					`run "kubectl delete configmap %s-stopped", and upgrade again`, ErrRefused, name, sets[len(sets)-1].Metadata.Name)}
			default:
				d.waitFor = p.explain("is not running without its broker yet")
			}
		}
	}

	if len(r.Stopped) == 0 {
		return d
	}
	for _, name := range slices.Concat(r.Stopped, r.deleted) {
		if !slices.Contains(found, name) {
			d.waitFor = name + " does not exist"
		}
	}
	return d
}
