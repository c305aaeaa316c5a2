package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

// reachTimeout bounds one attempt. A policy that drops packets would otherwise use up the hook's time.
const reachTimeout = 3 * time.Second

// ErrSilent marks an attempt that has reached no broker, or not all that it needs.
var ErrSilent = errors.New("no response")

// Unconfirmed returns the refusal of a check that has had no response, given what it must confirm and the silence that it met.
func Unconfirmed(what string, silence error) error {
	return fmt.Errorf("%w: cannot confirm that %s (%w); a NetworkPolicy or a service mesh must let the pods with the label "+
		"app.kubernetes.io/name=sluice-hook reach the brokers' client port and port 9404", ErrRefused, what, silence)
}

// Contact says which running pods of a release have responded to a hook.
type Contact struct {
	reached, silent []pod // ready pods first
}

// Reach calls each running pod of some StatefulSets once.
func (r Release) Reach(ctx context.Context, sets []string) (Contact, error) {
	var pods []pod
	for _, name := range sets {
		s, err := r.load(ctx, name)
		if err != nil && !hasStatus(err, http.StatusNotFound) {
			return Contact{}, err
		}
		pods = append(pods, s.pods...)
	}
	return reach(ctx, pods), nil
}

func reach(ctx context.Context, all []pod) Contact {
	var ready, unready []pod
	for _, p := range all {
		switch {
		case !p.running() || p.Metadata.DeletionTimestamp != "":
		case p.ready():
			ready = append(ready, p)
		default:
			unready = append(unready, p)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	pods := slices.Concat(ready, unready)
	statuses := make([]int, len(pods))
	task.Parallel(ctx, len(pods), func(i int) {
		statuses[i], _, _ = probe(ctx, pods[i], "/livez") // A failure has no status.
	})

	var c Contact
	for i, p := range pods {
		if statuses[i] == http.StatusOK { // The proxy of a mesh has another status for a pod that it cannot reach.
			c.reached = append(c.reached, p)
		} else {
			c.silent = append(c.silent, p)
		}
	}
	return c
}

// Err returns ErrSilent if a ready pod has not responded, or if pods run and none has. Each node applies a policy in its
// own time, so one response is not enough. A pod that is not ready may be on a dead node, so no hook waits for all.
func (c Contact) Err() error {
	var awaited []string
	for _, p := range c.silent {
		if p.ready() || len(c.reached) == 0 {
			awaited = append(awaited, p.Metadata.Name)
		}
	}

	if len(awaited) == 0 {
		return nil
	}
	return fmt.Errorf("%w from %s", ErrSilent, strings.Join(awaited, ", "))
}

func (c Contact) hasReadyPod() bool {
	return slices.ContainsFunc(slices.Concat(c.reached, c.silent), pod.ready)
}
