package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// verdict is what a broker says about its own restart.
type verdict struct {
	// idle means that it is starting or stopping, so no partition depends on it.
	idle bool
	// obstacle is the reason against a restart, or "".
	obstacle string
	// replaceable means that the obstacle lies in its own configuration.
	replaceable bool
	// stopped means that the pod runs without its broker.
	stopped bool
}

// decision is the next step of a rolling restart. The zero value means that it is complete.
type decision struct {
	replace *pod
	waitFor string
	// unready is the pod of waitFor if only its broker knows the cause.
	unready *pod
	// refusal ends the restart.
	refusal error
}

// decide chooses the pod to replace. An outdated pod that serves nothing is replaced at once, so that an upgrade can
// repair a bad setting. Any other is replaced only if its broker agrees, and a ready one only while all others are ready.
func decide(sets []statefulSet, askBroker func(pod) verdict) decision {
	ask := func(p pod) verdict {
		if v := askBroker(p); !v.replaceable || !p.reconfigured {
			return v
		}
		return verdict{}
	}
	var outdated, unready []pod
	var missing, unsettled string
	for _, s := range sets {
		if s.Status.ObservedGeneration < s.Metadata.Generation {
			return decision{waitFor: "Kubernetes has not processed StatefulSet " + s.Metadata.Name}
		}
		if len(s.pods) != s.Spec.Replicas {
			missing = fmt.Sprintf("StatefulSet %s has %d of %d pods", s.Metadata.Name, len(s.pods), s.Spec.Replicas)
		}
		if s.Status.AvailableReplicas != s.Spec.Replicas {
			unsettled = fmt.Sprintf("not all pods of %s have been ready for minReadySeconds", s.Metadata.Name)
		}
		for _, p := range s.pods {
			if p.Metadata.DeletionTimestamp != "" {
				missing = p.Metadata.Name + " is terminating"
				continue
			}
			if p.Metadata.Labels["controller-revision-hash"] != s.Status.UpdateRevision {
				p.reconfigured = !p.Spec.has(s.Spec.Template.Spec)
				outdated = append(outdated, p)
			}
			if !p.ready() {
				unready = append(unready, p)
			}
			if !p.running() {
				missing = p.explain("is not running")
			}
		}
	}
	for _, p := range outdated {
		if p.ready() {
			continue
		}
		if !p.running() {
			return decision{replace: &p}
		}
		if v := ask(p); v.idle || v.obstacle == "" && missing == "" {
			return decision{replace: &p}
		}
	}
	if len(unready) > 0 {
		// A pod that fails is the likely reason why the others are not ready.
		failing := slices.IndexFunc(unready, func(p pod) bool { return p.trouble() != "" })
		p := unready[max(failing, 0)]
		d := decision{waitFor: p.explain("is not ready")}
		if failing < 0 && p.running() {
			d.unready = &p
		}
		return d
	}
	if reason := cmp.Or(missing, unsettled); reason != "" || len(outdated) == 0 {
		return decision{waitFor: reason}
	}
	next := outdated[0]
	if v := ask(next); v.obstacle != "" {
		return decision{waitFor: next.Metadata.Name + " cannot restart: " + v.obstacle}
	}
	return decision{replace: &next}
}

// Roll replaces the outdated pods of some StatefulSets.
type Roll struct {
	Release
	// Sets ends with the StatefulSet of the brokers.
	Sets []string
	// Stopped names the pods that must run without their brokers.
	Stopped []string

	deleted  []string // the pods that it has replaced
	recorded bool     // that the cluster has formed
	brokers  int
}

// Brokers returns the number of brokers that the release had in the last step.
func (r *Roll) Brokers() int { return r.brokers }

// Step does one step, and describes it. The caller repeats it until it returns "", which means that all pods are current
// and ready, or that those of Stopped are stopped.
func (r *Roll) Step(ctx context.Context) (string, error) {
	var sets []statefulSet
	for _, name := range r.Sets {
		s, err := r.load(ctx, name)
		if err != nil {
			return retryUnlessPermanent(err)
		}
		sets = append(sets, s)
		r.brokers = s.Spec.Replicas
	}

	ask := func(p pod) verdict { return askBroker(ctx, p) }
	d := r.decideStops(sets, ask)
	if d == (decision{}) && len(r.Stopped) == 0 {
		d = decide(sets, ask)
	}

	// The first record precedes every restart. The last one has the claims of added brokers too.
	if r.Revision != nil && hasFormed(sets) && (!r.recorded || d == decision{}) {
		if err := r.recordFormed(ctx, sets); err != nil {
			return retryUnlessPermanent(err)
		}
		r.recorded = true
	}

	switch {
	case d.refusal != nil:
		return "", d.refusal
	case d.unready != nil:
		return strings.TrimSuffix("waiting: "+d.waitFor+": "+failedChecks(ctx, *d.unready), ": "), nil
	case d.waitFor != "":
		return "waiting: " + d.waitFor, nil
	case d.replace == nil:
		return "", nil
	}
	if err := r.replace(ctx, *d.replace); err != nil && !hasStatus(err, http.StatusNotFound) {
		return retryUnlessPermanent(fmt.Errorf("restart %s: %w", d.replace.Metadata.Name, err))
	}
	r.deleted = append(r.deleted, d.replace.Metadata.Name)
	return "restarting " + d.replace.Metadata.Name, nil
}

func retryUnlessPermanent(err error) (string, error) {
	if IsDenied(err) || hasStatus(err, http.StatusNotFound) {
		return "", err
	}
	return "waiting: " + err.Error(), nil
}

// replace evicts a ready pod, so that the disruption budget orders it with node drains. The budget could block any other pod,
// and one that the operator wants stopped.
func (r *Roll) replace(ctx context.Context, p pod) error {
	path, options := r.corePath("pods")+"/"+p.Metadata.Name, fmt.Sprintf(`{"preconditions":{"uid":%q}}`, p.Metadata.UID)
	if !p.ready() || slices.Contains(r.Stopped, p.Metadata.Name) {
		return r.call(ctx, http.MethodDelete, path, []byte(options), nil)
	}
	const eviction = `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q},"deleteOptions":%s}`
	return r.call(ctx, http.MethodPost, path+"/eviction", fmt.Appendf(nil, eviction, p.Metadata.Name, options), nil)
}

const restartPath = "/api/v1/safe-to-restart"

// brokerClient uses no proxy.
var brokerClient = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// probe requests a path from a pod's monitoring port.
func probe(ctx context.Context, p pod, path string) (status int, body []byte, err error) {
	address := p.monitoringAddress()
	if address == "" {
		return 0, nil, errors.New("the pod has no monitoring address")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := brokerClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()

	body, _ = io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // The status decides.
	return resp.StatusCode, body, nil
}

// failedChecks returns the checks of a broker's /readyz that fail, in one line. It is empty if the broker does not respond.
func failedChecks(ctx context.Context, p pod) string {
	_, body, _ := probe(ctx, p, "/readyz")

	var failed []string
	for line := range strings.Lines(string(body)) {
		if check, ok := strings.CutPrefix(line, "[-] "); ok {
			failed = append(failed, strings.TrimSpace(check))
		}
	}
	return strings.Join(failed, "; ")
}

// askBroker treats a broker that does not respond as one that may be serving.
func askBroker(ctx context.Context, p pod) verdict {
	status, body, err := probe(ctx, p, restartPath)
	if err != nil {
		return verdict{obstacle: err.Error()}
	}
	var answer struct {
		Reasons     []string
		Replaceable bool
	}
	switch {
	case status == http.StatusOK:
		return verdict{}
	case status == http.StatusServiceUnavailable && strings.HasPrefix(string(body), stoppedText):
		return verdict{idle: true, stopped: true, obstacle: "it is stopped"}
	case status == http.StatusServiceUnavailable && strings.HasPrefix(string(body), "this broker is not serving"):
		return verdict{idle: true, obstacle: "it is starting or stopping"}
	case json.Unmarshal(body, &answer) == nil && len(answer.Reasons) > 0:
		return verdict{obstacle: strings.Join(answer.Reasons, "; "), replaceable: answer.Replaceable}
	}
	return verdict{obstacle: fmt.Sprint("safe-to-restart responded with status ", status)}
}
