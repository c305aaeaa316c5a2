package kube

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// maxErrorLines bounds the lines that are taken from a termination message.
const maxErrorLines = 8

// explain names a pod, its state and the cause, in one line.
func (p pod) explain(state string) string {
	if cause := p.trouble(); cause != "" {
		return p.Metadata.Name + " " + state + ": " + cause
	}
	return p.Metadata.Name + " " + state
}

// trouble returns what the pod's status says about why it does not run, or "".
func (p pod) trouble() string {
	for _, c := range p.Status.Conditions {
		if c.Type == "PodScheduled" && c.Status == "False" {
			return "it is pending: " + cmp.Or(c.Message, c.Reason)
		}
	}

	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		// A container that crashes passes through all states. Its last exit stays the same, so the log does not repeat.
		if exit := cmp.Or(c.State.Terminated, c.LastState.Terminated); exit != nil && exit.ExitCode != 0 {
			return fmt.Sprintf("container %s %s", c.Name, exit.describe())
		}
		if w := c.State.Waiting; w != nil && w.Reason != "" {
			return fmt.Sprintf("container %s is waiting: %s", c.Name, strings.TrimSuffix(w.Reason+": "+w.Message, ": "))
		}
	}
	return ""
}

func (t termination) describe() string {
	text := fmt.Sprintf("has exited with status %d", t.ExitCode)
	if t.Reason != "" && t.Reason != "Error" {
		return text + " (" + t.Reason + ")" // It was killed, so its log has no cause.
	}
	return strings.TrimSuffix(text+": "+lastError(t.Message), ": ")
}

// lastError takes the end of a container's log. A broker logs JSON, and prints the error that ends it as plain text.
func lastError(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	first := len(lines) - 1
	for first > 0 && len(lines)-first < maxErrorLines && !strings.HasSuffix(lines[first-1], "}") {
		first--
	}
	return strings.Join(strings.Fields(strings.Join(lines[first:], " ")), " ")
}
