//go:build linux

package main

import (
	"os"
	"strings"
	"testing"
)

// TestShellReactsToAStop runs scripts as process 1. Their last command must either become that process, or be able to stop it.
func TestShellReactsToAStop(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.env = []string{"PATH=/usr/bin:/bin", "BASH_ENV=" + checkout.asset("development/signals")}
	program := t.TempDir() + "/run"
	write(t, program, `#!/bin/sh
		[ $$ != 1 ] || exec echo main
		echo child
		until grep -q sleeping /proc/1/status; do :; done # bash drops a signal that arrives while it starts a command.
		kill 1
		sleep 20 && echo ignored`)
	check(t, os.Chmod(program, 0o755))
	run := func(script string) string {
		// The status of a stopped shell is not 0.
		out, _ := output(h.command("unshare", "--pid", "--fork", "--mount-proc", "bash", "-c", strings.ReplaceAll(script, "RUN", program)))
		return strings.TrimSpace(string(out))
	}

	for _, script := range []string{"RUN", "true; RUN\n", "true && true && RUN", "true &\nRUN", "true &&\n  RUN A=$(true)"} {
		if got := run(script); got != "main" {
			t.Errorf("%q does not hand process 1 on: %q", script, got)
		}
	}

	scripts := []string{"(true; RUN )", "trap : INT; RUN", "RUN\n\n", "RUN\n  ", "RUN\n#RUN", "RUN # start", "true|RUN", "if true; then RUN; fi"}
	steps := []string{"true; ", "true && ", "false || ", "true & ", "true\n", "true &\n", "true &&\n", "true && \\\n", "true |\n"}
	for _, first := range steps {
		for _, second := range steps {
			scripts = append(scripts, first+second+"RUN")
		}
	}
	for _, script := range scripts {
		if got := run(script); got != "main" && got != "child" {
			t.Errorf("%q does not stop: %q", script, got)
		}
	}
}

// TestShellBelowInitPassesAStopOn uses a stand-in for Docker's init, which signals its child and ends with it.
func TestShellBelowInitPassesAStopOn(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	dir := t.TempDir()
	h.env = []string{"PATH=/usr/bin:/bin", "BASH_ENV=" + checkout.asset("development/signals"), "DIR=" + dir}
	shell, err := os.ReadFile("/bin/sh")
	check(t, err)
	write(t, dir+"/sluice", string(shell)) // pidof finds no script.
	write(t, dir+"/docker-init", `#!/bin/sh
		"$@" &
		until [ -e "$DIR/started" ] && grep -q sleeping /proc/$!/status; do sleep 0.01; done
		kill $!
		wait $!
		echo status $?`)
	write(t, dir+"/broker", `trap 'sleep 0.2; echo stopped; exit' TERM
		sh -c '(sleep 0.1; exec bash -c "echo orphan; trap -p EXIT; :") &' | cat
		: >"$DIR/started"
		sleep 20 & wait`)
	check(t, os.Chmod(dir+"/sluice", 0o755))
	check(t, os.Chmod(dir+"/docker-init", 0o755))

	script := `"$DIR/sluice" "$DIR/broker" & wait`
	out, err := output(h.command("unshare", "--pid", "--fork", "--mount-proc", dir+"/docker-init", "bash", "-c", script))
	check(t, err)
	if want := "orphan\nstopped\nstatus 143"; strings.TrimSpace(string(out)) != want {
		t.Errorf("the output is %q, want %q", out, want)
	}
}
