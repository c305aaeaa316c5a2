package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

const (
	// revisionVariable holds a Revision as JSON. It is no flag, because the chart also runs earlier images.
	revisionVariable = "SLUICE_REVISION"
	// plaintextAnnotation marks a pod of peer.allowPlaintext.
	plaintextAnnotation = "sluice/peer-plaintext"
	// closedAnnotation lists the ports that a NetworkPolicy opens only to its own namespace.
	closedAnnotation = "sluice/closed-ports"
)

// ErrRefused marks a state of the release that only the operator can resolve.
var ErrRefused = errors.New("refused")

// Revision describes what Helm applies. The chart's templates check the same, but a rollback does not render them,
// and helm template cannot see the running release.
type Revision struct {
	// Rollback means that no value can change.
	Rollback bool
	// Peers lists the ways in which its brokers connect to others.
	Peers []peerSecurity
	// Closes lists the ports that it closes to other namespaces, although no value has asked for that.
	Closes []string
	// Choice names the values that would.
	Choice string
	// LacksAuthorizer means that its nodes have no authorizer.class.name, not even an empty one.
	LacksAuthorizer bool
	// IfNew is the reason to refuse it as a new release, or "". An existing release is not held to that.
	IfNew string
}

// peerSecurity is one way in which two brokers can connect.
type peerSecurity struct {
	TLS    bool
	Secret string // the name of the Secret
}

// OfHook returns the release whose hook this process is.
func OfHook(name string, getenv func(string) string) (Release, error) {
	api, err := InCluster(getenv)
	if err != nil {
		return Release{}, err
	}

	r := Release{Client: api, Name: name}
	if text := getenv(revisionVariable); text != "" {
		if err := json.Unmarshal([]byte(text), &r.Revision); err != nil {
			return Release{}, fmt.Errorf("read %s: %w", revisionVariable, err)
		}
	}
	return r, nil
}

// CheckRevision returns ErrRefused if the revision would split the cluster, stop its nodes, cut off its clients,
// or begin a release that is open to all.
// The first of the StatefulSets is that of the brokers.
func (r Release) CheckRevision(ctx context.Context, names []string, contact Contact) error {
	if r.Revision == nil {
		return nil
	}

	for _, name := range names {
		s, err := r.load(ctx, name)
		if err != nil && !hasStatus(err, http.StatusNotFound) {
			return err
		}
		if err := r.Revision.checkPeers(s); err != nil {
			return err
		}
	}

	if err := r.Revision.checkAuthorizer(ctx, contact); err != nil {
		return err
	}
	if err := r.checkNew(ctx, *r.Revision, names); err != nil {
		return err
	}
	return r.checkPorts(ctx, *r.Revision, names[0])
}

// checkNew applies Revision.IfNew to a release that has neither a StatefulSet nor a volume claim.
func (r Release) checkNew(ctx context.Context, next Revision, names []string) error {
	if next.Rollback || next.IfNew == "" {
		return nil
	}

	for _, name := range names {
		if _, err := r.load(ctx, name); !hasStatus(err, http.StatusNotFound) {
			return err // It is nil if the StatefulSet exists.
		}
		if claims, err := r.claims(ctx, name); err != nil || len(claims) > 0 {
			return err
		}
	}
	return fmt.Errorf("%w: %s", ErrRefused, next.IfNew)
}

// checkAuthorizer refuses nodes that would reject their clients, and then their start, because of stored ACLs.
// The first pod that responds decides. It needs no login, which a revision without SASL lacks.
func (next Revision) checkAuthorizer(ctx context.Context, contact Contact) error {
	if !next.LacksAuthorizer {
		return nil
	}

	for _, p := range contact.reached {
		var answer struct{ ACLs bool }
		_, body, err := probe(ctx, p, restartPath)
		if err != nil || json.Unmarshal(body, &answer) != nil {
			continue
		}
		if !answer.ACLs {
			return nil
		}

		return fmt.Errorf("%w: the cluster has ACLs, and the brokers of that revision would have no authorizer; keep sasl.enabled=true. "+
			`To allow every client everything, run "helm upgrade" with --set 'config.authorizer\.class\.name=', `+
			"and remove that value when you turn logins on again", ErrRefused)
	}

	if contact.hasReadyPod() {
		return Unconfirmed("the cluster has no ACLs, which brokers without an authorizer could not serve", cmp.Or(contact.Err(), ErrSilent))
	}
	return nil
}

// checkPeers compares the revision with each running pod, or with the template if none runs.
func (next Revision) checkPeers(s statefulSet) error {
	pods := slices.DeleteFunc(slices.Clone(s.pods), func(p pod) bool { return !p.running() || p.Metadata.DeletionTimestamp != "" })
	if len(pods) == 0 && s.Metadata.Name != "" {
		template := pod{Metadata: s.Spec.Template.Metadata, Spec: s.Spec.Template.Spec}
		template.Metadata.Name = "StatefulSet " + s.Metadata.Name
		pods = append(pods, template)
	}

	for _, p := range pods {
		own := p.peerSecurity()
		if slices.ContainsFunc(own, next.connectsTo) {
			continue
		}

		switch name := p.Metadata.Name; {
		case next.Rollback:
			return fmt.Errorf("%w: the brokers of that revision could not connect to %s, because TLS or the peer secret differs; "+
				`roll back one revision at a time (see "helm history"), or use "helm upgrade"`, ErrRefused, name)
		case own[0].TLS:
			return fmt.Errorf("%w: %s accepts only peers with TLS; keep tls.enabled=true", ErrRefused, name)
		default:
			return fmt.Errorf("%w: %s uses no TLS; set peer.allowPlaintext=true in this upgrade, and remove it in the next", ErrRefused, name)
		}
	}
	return nil
}

// connectsTo ignores the Secret's name in an upgrade, which may move the same secret to another name. The hook cannot read Secrets.
func (next Revision) connectsTo(other peerSecurity) bool {
	return slices.ContainsFunc(next.Peers, func(own peerSecurity) bool {
		return own.TLS == other.TLS && (own.Secret == other.Secret || !next.Rollback)
	})
}

// peerSecurity returns the current way in which the pod's broker connects, and then the previous one that it still accepts.
func (p pod) peerSecurity() []peerSecurity {
	secrets := make(map[string]string)
	for _, raw := range p.Spec.Volumes {
		var volume struct {
			Name   string
			Secret struct{ SecretName string }
		}
		_ = json.Unmarshal(raw, &volume) // The API server has validated it.
		secrets[volume.Name] = volume.Secret.SecretName
	}

	current := peerSecurity{TLS: secrets["tls"] != "", Secret: secrets["peer"]}
	previous := current
	if name := secrets["previous-peer"]; name != "" {
		previous.Secret = name
	}
	if p.Metadata.Annotations[plaintextAnnotation] != "" {
		previous.TLS = false
	}
	return []peerSecurity{current, previous}
}

// checkPorts takes the bootstrap Service for the sign of an installed release, because some of the manual's steps delete the StatefulSet.
func (r Release) checkPorts(ctx context.Context, next Revision, name string) error {
	if next.Rollback || len(next.Closes) == 0 {
		return nil
	}

	err := r.call(ctx, http.MethodGet, r.corePath("services")+"/"+name, nil, nil)
	if hasStatus(err, http.StatusNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read Service %s: %w", name, err)
	}

	var policy struct{ Metadata metadata }
	err = r.call(ctx, http.MethodGet, "/apis/networking.k8s.io/v1/namespaces/"+r.namespace+"/networkpolicies/"+name, nil, &policy)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return fmt.Errorf("read NetworkPolicy %s: %w", name, err)
	}

	closed := strings.Split(policy.Metadata.Annotations[closedAnnotation], ",")
	if slices.ContainsFunc(next.Closes, func(port string) bool { return !slices.Contains(closed, port) }) {
		return fmt.Errorf("%w: %s", ErrRefused, next.Choice)
	}
	return nil
}
