package xa

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// postgres is a server in a directory of its own, reached by a socket in it.
type postgres struct {
	t        *testing.T
	bin      string // folder of its programs
	dir      string
	owner    *syscall.Credential // nil: who runs the test
	command  *exec.Cmd
	ended    chan struct{}
	settings []string // further arguments of the server
}

// startPostgres makes a server, which goes with the test. Where there is no Postgres the test is skipped.
func startPostgres(t *testing.T) *postgres {
	t.Helper()
	p := &postgres{t: t, bin: postgresBin()}
	if p.bin == "" {
		t.Skip("!! SKIPPED xa: no Postgres, install Debian's package postgresql") // .ci/run looks for it
	}
	var err error
	// Not t.TempDir: it lies in a folder that nobody else may enter.
	if p.dir, err = os.MkdirTemp("", "sluice-xa-"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(p.dir) })
	if os.Getuid() == 0 { // as root Postgres refuses to run
		p.owner = unprivileged(t)
		if err := os.Chown(p.dir, int(p.owner.Uid), int(p.owner.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	out, err := p.program("initdb", "-D", p.data(), "-U", "postgres", "--auth=trust", "--no-sync", "-E", "UTF8", "--locale=C").CombinedOutput()
	if err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	t.Cleanup(p.kill)
	p.start()
	return p
}

// postgresBin is where initdb lies: on the path, or where Debian puts it, the latest release.
func postgresBin() string {
	if at, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(at)
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is a good one
	if len(found) == 0 {
		return ""
	}
	release := func(name string) int {
		n, _ := strconv.Atoi(strings.Split(name, "/")[4])
		return n
	}
	return filepath.Dir(slices.MaxFunc(found, func(a, b string) int { return release(a) - release(b) }))
}

func unprivileged(t *testing.T) *syscall.Credential {
	t.Helper()
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
		gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
		if err1 == nil && err2 == nil {
			return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		}
	}
	t.Fatal("no user to run Postgres as")
	return nil
}

func (p *postgres) data() string { return filepath.Join(p.dir, "data") }

func (p *postgres) program(name string, args ...string) *exec.Cmd {
	c := exec.Command(filepath.Join(p.bin, name), args...)
	c.Dir = p.dir
	c.SysProcAttr = process.EndWithParent()
	c.SysProcAttr.Credential = p.owner
	return c
}

// dsn names the server, with a schema of one run.
func (p *postgres) dsn(schema string) string {
	return fmt.Sprintf("host=%s user=postgres dbname=postgres connect_timeout=5 search_path=%s", p.dir, schema)
}

// start starts the server and waits until it answers. What a killed one leaves behind may keep the next from
// starting for a moment.
func (p *postgres) start() {
	p.t.Helper()
	log, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		p.t.Fatal(err)
	}
	defer log.Close()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if p.command == nil {
			p.command = p.program("postgres", "-D", p.data(), "-k", p.dir, "-c", "listen_addresses=", "-c", "max_prepared_transactions=20",
				"-c", "shared_buffers=16MB", "-c", "max_connections=40")
			p.command.Args = append(p.command.Args, p.settings...)
			p.command.Stdout, p.command.Stderr = log, log
			if err := p.command.Start(); err != nil {
				p.t.Fatal(err)
			}
			p.ended = make(chan struct{})
			go func(c *exec.Cmd, ended chan struct{}) {
				_ = c.Wait() // how it ended stands in its log
				close(ended)
			}(p.command, p.ended)
		}
		if c, err := pgx.Connect(context.Background(), p.dsn("public")); err == nil {
			_ = c.Close(context.Background()) // it has answered
			return
		}
		select {
		case <-p.ended:
			p.command = nil
		default:
		}
	}
	text, _ := os.ReadFile(log.Name()) // may be empty
	p.t.Fatalf("Postgres does not start:\n%s", text)
}

// kill ends the server and its children with SIGKILL.
func (p *postgres) kill() {
	if p.command == nil {
		return
	}
	pid := p.command.Process.Pid
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid)) // without it they end by themselves
	_ = syscall.Kill(pid, syscall.SIGKILL)                                         // it may have ended
	for _, c := range strings.Fields(string(children)) {
		if n, err := strconv.Atoi(c); err == nil {
			_ = syscall.Kill(n, syscall.SIGKILL) // likewise
		}
	}
	<-p.ended
	p.command = nil
}
