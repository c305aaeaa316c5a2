package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// TestDecide describes each pod by words: old or new, and then ready, unready, down or terminating, and what its broker says.
func TestDecide(t *testing.T) {
	for pods, want := range map[string]string{
		"new ready, new ready, new ready":            "",
		"old ready, old ready, old ready":            "replace 2",
		"old ready, old ready, new ready":            "replace 1",
		"old ready, old ready, old ready unsafe":     "2 cannot restart: no",
		"old ready, old ready, new unready":          "2 is not ready",
		"new down, old ready, old ready":             "0 is not ready",
		"old ready, old ready, old terminating":      "2 is terminating",
		"old ready, old ready":                       "StatefulSet s has 2 of 3 pods",
		"new ready, new ready, new unready":          "2 is not ready",
		"old down, old ready, old ready":             "replace 0",
		"old unready, old ready, old ready":          "replace 0",
		"old unready unsafe, old ready, old ready":   "0 is not ready",
		"old unready, old ready, new down":           "2 is not ready",
		"old unready, old ready, old terminating":    "0 is not ready",
		"old unready, old unready, old unready":      "replace 2",
		"old ready, old ready, old ready broken":     "2 cannot restart: files",
		"old ready, old ready, old ready repaired":   "replace 2",
		"old unready idle, new unready, new unready": "replace 0",
	} {
		var s statefulSet
		s.Metadata.Name, s.Spec.Replicas, s.Status.UpdateRevision = "s", 3, "new"
		config := json.RawMessage(`{"name":"config","configMap":{"name":"s-1"}}`)
		s.Spec.Template.Spec.Volumes = []json.RawMessage{config}
		verdicts := make(map[string]verdict)
		for i, text := range strings.Split(pods, ", ") {
			words := append(strings.Fields(text), "")
			p := pod{Metadata: metadata{Name: fmt.Sprint(i), Labels: map[string]string{"controller-revision-hash": words[0]}}}
			container := containerStatus{Name: "sluice"}
			container.State.Running = &struct{}{}
			switch words[1] {
			case "ready":
				p.Status.Conditions = []condition{{Type: "Ready", Status: "True"}}
				s.Status.AvailableReplicas++
			case "down":
				container.State.Running = nil
			case "terminating":
				p.Metadata.DeletionTimestamp = "now"
			}
			p.Status.ContainerStatuses = []containerStatus{container}
			verdicts[p.Metadata.Name] = map[string]verdict{
				"unsafe": {obstacle: "no"}, "idle": {idle: true, obstacle: "starting"},
				"broken": {obstacle: "files", replaceable: true}, "repaired": {obstacle: "files", replaceable: true},
			}[words[2]]
			if words[2] != "repaired" {
				p.Spec.Volumes = append(p.Spec.Volumes, json.RawMessage(`{"name":"data"}`), config)
			}
			s.pods = append([]pod{p}, s.pods...)
		}
		d := decide([]statefulSet{s}, func(p pod) verdict { return verdicts[p.Metadata.Name] })
		got := d.waitFor
		if d.replace != nil {
			got = "replace " + d.replace.Metadata.Name
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", pods, got, want)
		}
	}
}

// TestWaitNamesTheCause has a second pod that is not ready, but has no fault of its own.
func TestWaitNamesTheCause(t *testing.T) {
	const log = `s cut\"}\n{\"level\":\"WARN\"}\nsluice: invalid configuration:\n  abc is no number\n`
	const exit = `{"terminated": {"exitCode": 2, "reason": "Error", "message": "` + log + `"}}`
	const crashed = "container sluice has exited with status 2: sluice: invalid configuration: abc is no number"
	for status, want := range map[string]string{
		`"conditions": [{"type": "PodScheduled", "status": "False", "message": "unbound claims"}]`:                            "it is pending: unbound claims",
		`"containerStatuses": [{"name": "sluice", "state": ` + exit + `}]`:                                                    crashed,
		`"containerStatuses": [{"name": "sluice", "state": {"running": {}}, "lastState": ` + exit + `}]`:                      crashed,
		`"containerStatuses": [{"name": "sluice", "state": {"waiting": {"reason": "ErrImagePull", "message": "not found"}}}]`: "container sluice is waiting: ErrImagePull: not found",
		`"initContainerStatuses": [{"name": "rack", "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}],
			"containerStatuses": [{"name": "sluice", "state": {"waiting": {"reason": "PodInitializing"}}}]`: "container rack has exited with status 137 (OOMKilled)",
	} {
		s := statefulSet{pods: []pod{{Metadata: metadata{Name: "1"}}, {Metadata: metadata{Name: "0"}}}}
		if err := json.Unmarshal([]byte("{"+status+"}"), &s.pods[1].Status); err != nil {
			t.Fatal(err)
		}
		if got := decide([]statefulSet{s}, nil).waitFor; got != "0 is not ready: "+want {
			t.Errorf("%s: got %q", status, got)
		}
	}
}

// TestDecideStops describes the only pod: whether it is listed, what it does, and whether the Job has replaced it before.
func TestDecideStops(t *testing.T) {
	for words, want := range map[string]string{
		"serving":                 "",
		"down":                    "",
		"terminating":             "",
		"stopped":                 "replace",
		"stopped replaced":        "refuse",
		"listed stopped":          "",
		"listed serving":          "replace",
		"listed down":             "replace",
		"listed terminating":      "0 is terminating",
		"listed serving replaced": "0 is not running without its broker yet",
		"listed missing":          "0 does not exist",
	} {
		is := func(word string) bool { return strings.Contains(words, word) }
		var r Roll
		p := pod{Metadata: metadata{Name: "0"}}
		if is("listed") {
			r.Stopped = []string{"0"}
		}
		if is("replaced") {
			r.deleted = []string{"0"}
		}
		if is("terminating") {
			p.Metadata.DeletionTimestamp = "now"
		}
		if !is("down") {
			p.Status.ContainerStatuses = []containerStatus{{Name: "sluice", State: containerState{Running: &struct{}{}}}}
		}
		sets := []statefulSet{{pods: []pod{p}}}
		if is("missing") {
			sets = nil
		}

		d := r.decideStops(sets, func(pod) verdict { return verdict{stopped: is("stopped")} })
		got := d.waitFor
		if d.replace != nil {
			got = "replace"
		}
		if errors.Is(d.refusal, ErrRefused) {
			got = "refuse"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", words, got, want)
		}
	}
}
