package cli

import (
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestStartErrorAdvice(t *testing.T) {
	static, _, err := config.NewStatic(config.Layer{Values: map[string]string{
		"sluice.audit.log.file": "/audit/audit.log", "sluice.wal.dir": "/fast/wal",
	}})
	if err != nil {
		t.Fatal(err)
	}
	at := func(path string, errno syscall.Errno) error { return &fs.PathError{Op: "open", Path: path, Err: errno} }
	lowPort := &net.OpError{Op: "listen", Addr: &net.TCPAddr{Port: 443}, Err: os.NewSyscallError("bind", syscall.EACCES)}

	for _, c := range []struct {
		err          error
		underSystemd bool
		code         int
		want         string
	}{
		{at("/srv/data", syscall.EROFS), true, exitFailed, "ReadWritePaths=/srv/data/1 "},
		{at("/fast/wal/LOCK", syscall.EROFS), true, exitFailed, "ReadWritePaths=/fast/wal "},
		{at("/audit/audit.log", syscall.EROFS), true, exitFailed, "ReadWritePaths=/audit "},
		{at("/run/user/1000/broker.pem", syscall.EACCES), true, exitDenied, "ProtectHome=no"},
		{at("/run/user/1000/broker.pem", syscall.EACCES), false, exitDenied, "denied; grant this user access"},
		{at("/etc/sluice/peer.secret", syscall.EACCES), true, exitDenied, "denied; grant this user access"},
		{at("/srv/data/1/LOCK", syscall.EACCES), false, exitDenied, "--data"},
		{lowPort, true, exitDenied, "AmbientCapabilities=CAP_NET_BIND_SERVICE and CapabilityBoundingSet=CAP_NET_BIND_SERVICE"},
		{lowPort, false, exitDenied, "choose a higher port"},
	} {
		b := broker{dir: "/srv/data/1", underSystemd: c.underSystemd}
		got := b.startError(static, c.err)
		strayAdvice := c.want != "--data" && strings.Contains(got.Error(), "--data")
		if codeOf(got) != c.code || !strings.Contains(got.Error(), c.want) || strayAdvice {
			t.Errorf("got status %d and %q, want %d and %q", codeOf(got), got, c.code, c.want)
		}
	}
}

func TestStartErrorAdviceFollowsTheDirectory(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		err        error
		file, want string
	}{
		{err: syscall.EROFS, file: "other", want: "KAFKA_LOG_DIRS"},
		{err: syscall.EROFS, file: "meta.properties", want: "delete the pod"},
		{err: vfs.ErrLocked, file: "other", want: "flock -s"},
		{err: vfs.ErrLocked, file: lockName, want: "stop that broker"},
	} {
		b := broker{dir: t.TempDir(), inImage: true}
		if err := os.WriteFile(b.dir+"/"+c.file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := b.startError(static, c.err); !strings.Contains(got.Error(), c.want) {
			t.Errorf("with the file %s: got %q, want the advice %q", c.file, got, c.want)
		}
	}
}

func TestTrialDirectoryInACluster(t *testing.T) {
	f := offline(t)
	common := " --data " + f.dir + "/data --override listeners=PLAINTEXT://127.0.0.1:0 --override sluice.http.listeners="
	trial := f.background(nil, words("serve"+common)...)
	readyLine(t, trial)
	trial.stop()

	second := common + " --override node.id=2"
	f.failsWith("serve"+second, exitFailed, "set it to 1")
	second += " --override sluice.seeds=127.0.0.1:0"
	f.failsWith("serve"+second, exitFailed, "if it holds only a trial, empty the directory")
	f.failsWith("config lint"+second, exitFailed, "if it holds only a trial, empty the directory")
}
