package cli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// unit is "sluice serve" in a process of its own, with the notification socket and the journal stream of systemd.
type unit struct {
	t       *testing.T
	cmd     *exec.Cmd
	socket  net.PacketConn
	journal string
	told    []string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startUnit runs the broker through the command within, if there is one.
func startUnit(t *testing.T, within []string, overrides ...string) *unit {
	t.Helper()
	dir := t.TempDir()
	socket, err := net.ListenPacket("unixgram", fmt.Sprintf("@sluice-%d-%d", os.Getpid(), time.Now().UnixNano()))
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	journal, err := os.Create(filepath.Join(dir, "journal"))
	must(t, err)
	defer journal.Close()
	var stat syscall.Stat_t
	must(t, syscall.Stat(journal.Name(), &stat))
	self, err := os.Executable()
	must(t, err)

	args := append(slices.Clone(within), self, "serve")
	for _, o := range append([]string{"log.dirs=" + dir + "/data", "listeners=PLAINTEXT://127.0.0.1:0", "sluice.http.listeners="}, overrides...) {
		args = append(args, "--override", o)
	}
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Stderr = journal
	cmd.Env = []string{
		fmt.Sprint(actVar, "=", os.Getpid()), "PATH=" + os.Getenv("PATH"),
		"NOTIFY_SOCKET=" + socket.LocalAddr().String(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino),
	}
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return &unit{t: t, cmd: cmd, socket: socket, journal: journal.Name()}
}

func (u *unit) log() string {
	text, _ := os.ReadFile(u.journal)
	return string(text)
}

// await reads notifications until one contains all texts.
func (u *unit) await(texts ...string) {
	u.t.Helper()
	must(u.t, u.socket.SetReadDeadline(time.Now().Add(time.Minute)))
	for buf := make([]byte, 4096); ; {
		n, _, err := u.socket.ReadFrom(buf)
		if err != nil {
			u.t.Fatalf("no %q in %q: %v\n%s", texts, u.told, err, u.log())
		}

		message := string(buf[:n])
		u.told = append(u.told, message)
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(message, text) }) {
			return
		}
	}
}

// exits waits for the last status, which must contain the text, and for the exit status.
func (u *unit) exits(code int, text string) {
	u.t.Helper()
	u.await("STATUS=", text)
	if err := u.cmd.Wait(); u.cmd.ProcessState.ExitCode() != code {
		u.t.Fatalf("got %v, want exit status %d\n%s", err, code, u.log())
	}
}

func (u *unit) stop() {
	u.t.Helper()
	must(u.t, u.cmd.Process.Signal(syscall.SIGTERM))
	u.exits(0, "stopped")
}

func TestServiceSaysWhyItWaits(t *testing.T) {
	free := ports.Free(t, 2)
	own, other := fmt.Sprint("127.0.0.1:", free[0]), fmt.Sprint("127.0.0.1:", free[1])
	u := startUnit(t, nil, "sluice.peer.listener="+own, "sluice.seeds="+own+","+other)
	u.await("STATUS=starting", other, "does not respond")

	must(t, u.cmd.Process.Signal(syscall.SIGHUP))
	u.stop()
	if strings.Contains(strings.Join(u.told, "\n"), "READY=1") {
		t.Errorf("a broker that serves nobody is ready: %q", u.told)
	}
}

func TestServiceSurvivesHangupAndLogsPriorities(t *testing.T) {
	u := startUnit(t, nil, "no.such.key=1")
	u.await("READY=1")
	must(t, u.cmd.Process.Signal(syscall.SIGHUP))
	for deadline := time.Now().Add(time.Minute); !strings.Contains(u.log(), "received SIGHUP"); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) || strings.Contains(u.log(), "stopping") {
			t.Fatalf("no reload:\n%s", u.log())
		}
	}
	u.stop()

	for line := range strings.Lines(u.log()) {
		want := "<6>{"
		if strings.Contains(line, `"level":"WARN"`) {
			want = "<4>{"
		}
		if !strings.HasPrefix(line, want) {
			t.Errorf("want %s before %s", want, line)
		}
	}
	if !strings.Contains(u.log(), "<4>") {
		t.Errorf("no warning:\n%s", u.log())
	}
}

// TestServiceGivesUpOnlyIfARetryCannotHelp checks the status after which the unit is not restarted.
func TestServiceGivesUpOnlyIfARetryCannotHelp(t *testing.T) {
	u := startUnit(t, nil, "num.partitions=three\nREADY=1", "num.recovery.threads.per.data.dir=four")
	u.exits(exitUsage, "num.partitions")
	if last := u.told[len(u.told)-1]; strings.Contains(last, "\n") {
		t.Errorf("the status has several lines: %q", last)
	}
	for line := range strings.Lines(u.log()) {
		if !strings.HasPrefix(line, "<3>") {
			t.Errorf("no priority: %s", line)
		}
	}

	busy, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer busy.Close()
	late := filepath.Join(t.TempDir(), "late")
	startUnit(t, nil, "listeners=PLAINTEXT://"+busy.Addr().String()).exits(exitConflict, "already in use")
	startUnit(t, nil, "listeners=PLAINTEXT://192.0.2.1:9092").exits(exitFailed, "no local interface")
	startUnit(t, nil, "sluice.apply.file="+late).exits(exitFailed, late)

	provided := []string{
		"config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
		"broker.rack=${file:" + late + ":rack}",
	}
	startUnit(t, nil, provided...).exits(exitFailed, late)
	offline(t).expectExit(exitUsage, late, "", "serve --override "+strings.Join(provided, " --override "))
}

// withBindMount returns a command that runs its arguments in a mount namespace with one more mount.
func withBindMount(t *testing.T, source, point string) []string {
	t.Helper()
	within := []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" "$1" && shift && exec "$@"`, source, point}
	if out, err := exec.Command(within[0], append(within[1:], "true")...).CombinedOutput(); err != nil {
		isolate.SkipUnlessRequired(t, "cannot mount: %v: %s", err, out)
	}
	return within
}

// TestServiceRetriesUntilItsVolumeIsMounted includes a value that only a new data directory rejects.
func TestServiceRetriesUntilItsVolumeIsMounted(t *testing.T) {
	if mounts.Read().InContainer(mounts.HasEngineMarker()) {
		t.Skip("the broker ignores the fstab of a container")
	}

	point := t.TempDir()
	within := withBindMount(t, offline(t).inputFile("/dev/sdz "+point+" ext4 nofail 0 2\n"), "/etc/fstab")
	for _, rack := range []string{"a", "$ZONE"} {
		startUnit(t, within, "log.dirs="+point+"/data", "broker.rack="+rack).exits(exitFailed, "is not mounted")
	}
}

func TestServiceRefusesPrivateTmp(t *testing.T) {
	private := filepath.Join(t.TempDir(), "systemd-private-0-sluice.service-0", "tmp")
	point, err := os.MkdirTemp("/tmp", "sluice-test-")
	must(t, errors.Join(err, os.MkdirAll(private, 0o755)))
	t.Cleanup(func() { os.RemoveAll(point) })
	within := withBindMount(t, private, point)

	for _, setting := range []string{"log.dirs=", "sluice.wal.dir=", "sluice.remote.url=file://", "sluice.audit.log.file="} {
		startUnit(t, within, setting+point+"/x").exits(exitUsage, "PrivateTmp=")
	}
	if written, err := os.ReadDir(private); err != nil || len(written) > 0 {
		t.Errorf("the directory has %v, %v", written, err)
	}

	u := startUnit(t, within, "log.dirs="+point+"/x", "sluice.data.ephemeral=true")
	u.await("READY=1")
	u.stop()
}

func TestDataInMemoryIsAWarning(t *testing.T) {
	data, err := os.MkdirTemp("/dev/shm", "sluice-test-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(data) })

	for _, accepted := range []bool{false, true} {
		f := offline(t)
		settings := fmt.Sprint(" --override listeners=PLAINTEXT://127.0.0.1:0 --override sluice.http.listeners= --override log.dirs=", data,
			" --override sluice.data.ephemeral=", accepted)
		lint := f.ok("", words("config lint"+settings)...)
		r := f.background(nil, words("serve"+settings)...)
		addr := readyLine(t, r)["listeners"].([]any)[0].(map[string]any)["bound"].(string)
		f.ok("", "cluster", "wait", "--healthy", "--timeout=20s", "-b", addr)
		f.ok("", "healthcheck", "-b", addr)

		for name, text := range map[string]string{"lint": lint, "the log": r.errOut.String(), "health": f.ok("", "cluster", "health", "-b", addr)} {
			warns := strings.Contains(text, data+" is in memory") && strings.Contains(text, "sluice.data.ephemeral=true")
			if warns == accepted {
				t.Errorf("accepted: %t, but %s says:\n%s", accepted, name, text)
			}
		}
		r.stop()
	}
}
