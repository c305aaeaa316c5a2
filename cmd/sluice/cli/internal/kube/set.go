package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// statefulSet has the fields of a StatefulSet that a restart depends on, and its pods.
type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas int
		Template struct {
			Metadata metadata
			Spec     podSpec
		}
	}
	Status struct {
		ObservedGeneration int64
		AvailableReplicas  int
		UpdateRevision     string
	}

	pods []pod // highest ordinal first
}

type pod struct {
	Metadata metadata
	Spec     podSpec
	Status   struct {
		PodIP                 string
		Conditions            []condition
		InitContainerStatuses []containerStatus
		ContainerStatuses     []containerStatus
	}

	ordinal      int
	reconfigured bool // its successor gets other volumes or variables
}

type podSpec struct {
	Volumes    []json.RawMessage
	Containers []struct {
		Env   []json.RawMessage
		Ports []struct {
			Name          string
			ContainerPort int
		}
	}
}

// has reports whether a pod has the volumes and variables of a template. Kubernetes adds others.
func (s podSpec) has(template podSpec) bool {
	own := s.inputs()
	return !slices.ContainsFunc(template.inputs(), func(wanted json.RawMessage) bool {
		return !slices.ContainsFunc(own, func(got json.RawMessage) bool { return bytes.Equal(got, wanted) })
	})
}

func (s podSpec) inputs() []json.RawMessage {
	all := slices.Clone(s.Volumes)
	for _, c := range s.Containers {
		all = append(all, c.Env...)
	}
	return all
}

type condition struct{ Type, Status, Reason, Message string }

type containerStatus struct {
	Name             string
	State, LastState containerState
}

type containerState struct {
	Running    *struct{}
	Waiting    *struct{ Reason, Message string }
	Terminated *termination
}

type termination struct {
	ExitCode        int
	Reason, Message string
}

func (p pod) ready() bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c condition) bool { return c.Type == "Ready" && c.Status == "True" })
}

func (p pod) running() bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c containerStatus) bool { return c.Name == "sluice" && c.State.Running != nil })
}

// monitoringAddress returns "" if the pod has none.
func (p pod) monitoringAddress() string {
	for _, c := range p.Spec.Containers {
		for _, port := range c.Ports {
			if port.Name == "monitoring" && p.Status.PodIP != "" {
				return net.JoinHostPort(p.Status.PodIP, strconv.Itoa(port.ContainerPort))
			}
		}
	}
	return ""
}

// Release is an installation of the chart.
type Release struct {
	*Client
	// Name is the value of the label app.kubernetes.io/instance.
	Name string
	// Revision is nil under a chart before 0.13, whose hooks may access only StatefulSets and pods.
	Revision *Revision
}

// load also returns the pods of a StatefulSet that does not exist, together with the error.
func (r Release) load(ctx context.Context, name string) (s statefulSet, err error) {
	setErr := r.call(ctx, http.MethodGet, "/apis/apps/v1/namespaces/"+r.namespace+"/statefulsets/"+url.PathEscape(name), nil, &s)
	var list struct{ Items []pod }
	query := url.Values{"labelSelector": {"app.kubernetes.io/instance=" + r.Name}}
	if err := r.call(ctx, http.MethodGet, r.corePath("pods")+"?"+query.Encode(), nil, &list); err != nil {
		return s, fmt.Errorf("list the pods: %w", err)
	}
	for _, p := range list.Items {
		suffix, ok := strings.CutPrefix(p.Metadata.Name, name+"-")
		if p.ordinal, err = strconv.Atoi(suffix); ok && err == nil {
			s.pods = append(s.pods, p)
		}
	}
	slices.SortFunc(s.pods, func(a, b pod) int { return b.ordinal - a.ordinal })
	if setErr != nil {
		return s, fmt.Errorf("read StatefulSet %s: %w", name, setErr)
	}
	return s, nil
}

func (r Release) corePath(resource string) string {
	return "/api/v1/namespaces/" + r.namespace + "/" + resource
}
