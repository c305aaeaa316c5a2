package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// podWith describes a pod by words: the name of its peer Secret, and then tls, plaintext, previous=NAME or down.
func podWith(words string) pod {
	var p pod
	mount := func(name, secret string) {
		p.Spec.Volumes = append(p.Spec.Volumes, fmt.Appendf(nil, `{"name":%q,"secret":{"secretName":%q}}`, name, secret))
	}
	p.Status.ContainerStatuses = []containerStatus{{Name: "sluice", State: containerState{Running: &struct{}{}}}}

	for i, word := range strings.Fields(words) {
		switch previous, isPrevious := strings.CutPrefix(word, "previous="); {
		case i == 0:
			mount("peer", word)
		case isPrevious:
			mount("previous-peer", previous)
		case word == "tls":
			mount("tls", "certificate")
		case word == "plaintext":
			p.Metadata.Annotations = map[string]string{plaintextAnnotation: "true"}
		case word == "down":
			p.Status.ContainerStatuses = nil
		}
	}
	return p
}

func TestRevisionMustConnectToRunningPods(t *testing.T) {
	for _, c := range []struct {
		pods, next        string // The first pod is also the template.
		upgrade, rollback bool
	}{
		{pods: "a", next: "a", upgrade: true, rollback: true},
		{pods: "a", next: "a tls"},
		{pods: "a", next: "a tls plaintext", upgrade: true, rollback: true},
		{pods: "a tls plaintext", next: "a tls", upgrade: true, rollback: true},
		{pods: "a tls plaintext", next: "a", upgrade: true, rollback: true},
		{pods: "a tls", next: "a"},
		{pods: "a tls down", next: "a"},
		{pods: "a tls down, a", next: "a", upgrade: true, rollback: true},
		{pods: "a tls plaintext, a", next: "a tls"},
		{pods: "a tls, a", next: "a tls plaintext", upgrade: true, rollback: true},
		{pods: "b", next: "a", upgrade: true},
		{pods: "b", next: "b previous=a", upgrade: true, rollback: true},
		{pods: "b previous=a", next: "a", upgrade: true, rollback: true},
	} {
		s := statefulSet{Metadata: metadata{Name: "s"}}
		for words := range strings.SplitSeq(c.pods, ", ") {
			s.pods = append(s.pods, podWith(words))
		}
		s.Spec.Template.Metadata = s.pods[0].Metadata
		s.Spec.Template.Spec = s.pods[0].Spec

		for rollback, allowed := range map[bool]bool{false: c.upgrade, true: c.rollback} {
			next := Revision{Rollback: rollback, Peers: podWith(c.next).peerSecurity()}
			if err := next.checkPeers(s); errors.Is(err, ErrRefused) == allowed {
				t.Errorf("from %q to %q, rollback %t: %v", c.pods, c.next, rollback, err)
			}
		}
	}

	if err := (Revision{Peers: podWith("a tls").peerSecurity()}).checkPeers(statefulSet{}); err != nil {
		t.Errorf("before an installation: %v", err)
	}
}

func TestSizeCountsClaimsWithoutAStatefulSet(t *testing.T) {
	four := []claim{{ordinal: 3}, {ordinal: 0}}
	for name, c := range map[string]struct {
		replicas int
		pods     []pod
		claims   []claim
		want     Size
	}{
		"new":                   {want: Size{Stopped: true}},
		"claim of a former pod": {replicas: 3, claims: four, want: Size{Nodes: 3}},
		"only claims":           {claims: four, want: Size{Nodes: 4, Stopped: true}},
		"orphans":               {pods: []pod{{ordinal: 2}}, claims: four, want: Size{Nodes: 4}},
		"being uninstalled":     {pods: []pod{{Metadata: metadata{DeletionTimestamp: "now"}}}, claims: four, want: Size{Nodes: 4, Stopped: true}},
	} {
		s := statefulSet{pods: c.pods}
		s.Spec.Replicas = c.replicas
		if got := sizeOf(s, c.claims); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// podResponding returns a pod that is alive, and has one response to every other request.
func podResponding(t *testing.T, status int, body string) pod {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/livez" {
			http.Error(w, body, status)
		}
	}))
	t.Cleanup(server.Close)
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	p := podWith("a")
	p.Status.PodIP = host
	if err := json.Unmarshal([]byte(`{"containers":[{"ports":[{"name":"monitoring","containerPort":`+port+`}]}]}`), &p.Spec); err != nil {
		t.Fatal(err)
	}
	return p
}

func asReady(p pod) pod {
	p.Status.Conditions = []condition{{Type: "Ready", Status: "True"}}
	return p
}

func TestHookWaitsForReadyPods(t *testing.T) {
	down, silent, alive := podWith("a down"), podWith("a"), podResponding(t, http.StatusOK, "")
	terminating := asReady(silent)
	terminating.Metadata.DeletionTimestamp = "now"

	for name, c := range map[string]struct {
		pods  []pod
		waits bool
	}{
		"no pod":                {},
		"none runs":             {pods: []pod{down, terminating}},
		"all respond":           {pods: []pod{asReady(alive), alive}},
		"one on a dead node":    {pods: []pod{asReady(alive), silent}},
		"a ready one is silent": {pods: []pod{asReady(alive), asReady(silent)}, waits: true},
		"none responds":         {pods: []pod{silent, down}, waits: true},
	} {
		if err := reach(t.Context(), c.pods).Err(); errors.Is(err, ErrSilent) != c.waits {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRevisionNeedsAnAuthorizerForStoredACLs(t *testing.T) {
	down, silent := podWith("a down"), podWith("a")
	starting := podResponding(t, http.StatusServiceUnavailable, "this broker is not serving")
	with := podResponding(t, http.StatusConflict, `{"acls": true}`)
	without := podResponding(t, http.StatusOK, `{"acls": false}`)

	for name, c := range map[string]struct {
		pods           []pod
		lacks, refused bool
	}{
		"ACLs":            {pods: []pod{down, starting, with}, lacks: true, refused: true},
		"no ACLs":         {pods: []pod{without}, lacks: true},
		"an authorizer":   {pods: []pod{with}},
		"no pod responds": {pods: []pod{down, starting, silent}, lacks: true},

		"a ready pod is silent":      {pods: []pod{down, asReady(silent)}, lacks: true, refused: true},
		"a ready pod has no verdict": {pods: []pod{asReady(starting)}, lacks: true, refused: true},
		"another pod responds":       {pods: []pod{asReady(silent), without}, lacks: true},
		"a ready pod knows better":   {pods: []pod{without, asReady(with)}, lacks: true, refused: true},
		"no response is needed":      {pods: []pod{asReady(silent)}},
	} {
		err := Revision{LacksAuthorizer: c.lacks}.checkAuthorizer(t.Context(), reach(t.Context(), c.pods))
		if errors.Is(err, ErrRefused) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWaitNamesTheFailedChecks(t *testing.T) {
	p := podResponding(t, http.StatusServiceUnavailable, "[-] quorum: no leader\n[!] disk: slow\n[-] replicas: 2 are behind\nnot ready")
	d := decide([]statefulSet{{pods: []pod{p}}}, nil)
	if d.unready == nil {
		t.Fatalf("the decision is %+v", d)
	}
	if got := failedChecks(t.Context(), *d.unready); got != "quorum: no leader; replicas: 2 are behind" {
		t.Errorf("got %q", got)
	}
}
