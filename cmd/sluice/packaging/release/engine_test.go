//go:build linux

package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"
)

// service is the part of a Compose service that the engine applies.
type service struct {
	Image               string // sluice-dev, unless it is set
	User                string
	ReadOnly            bool `yaml:"read_only"`
	Environment         map[string]string
	Entrypoint, Command []string
	// Volumes are NAME:PATH. A name that is a number stands for an empty directory of the host, which that user owns.
	Volumes []string
	// Files are mounted read-only and executable, by path.
	Files map[string]string
}

// engine does what Docker does for a container, with namespaces and chroot. Its containers run one at a time, under the
// name kafka.
type engine struct {
	t       testing.TB
	dir     string
	outside *network // the engine's machine
	inside  *host
}

func newEngine(t testing.TB) *engine {
	e := &engine{t: t, dir: t.TempDir(), outside: newNetwork(t), inside: newHost(t)}
	e.inside.root = e.dir
	check(t, os.Mkdir(e.dir+"/etc", 0o755))
	e.outside.attach(e.inside, "kafka")
	return e
}

// in calls a function on a thread in a host's network namespace. The thread ends with the call.
func in[T any](h *host, call func() (T, error)) (result T, err error) {
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread()
		var namespace *os.File
		if namespace, err = os.Open("/run/netns/" + h.namespace); err != nil {
			return
		}
		defer namespace.Close()

		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			result, err = call()
		}
	})
	done.Wait()
	return result, err
}

func (e *engine) dial(port string) (net.Conn, error) {
	return in(e.outside.host, func() (net.Conn, error) { return net.Dial("tcp", net.JoinHostPort(e.inside.address, port)) })
}

// publish forwards a port on the loopback of the engine's machine. ports is OUTSIDE:INSIDE.
func (e *engine) publish(ports string) {
	from, to, _ := strings.Cut(ports, ":")
	listener, err := in(e.outside.host, func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:"+from) })
	check(e.t, err)
	e.t.Cleanup(func() { listener.Close() })

	pipe := func(dst, src net.Conn) {
		io.Copy(dst, src)
		dst.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := e.dial(to); err != nil {
				client.Close()
			} else {
				go pipe(client, server)
				go pipe(server, client)
			}
		}
	}()
}

// volume returns the directory of a volume. A new one copies what the image has at the path, or else belongs to root.
func (e *engine) volume(name, inImage string) string {
	dir := filepath.Join(e.dir, "volumes", name, "_data")
	if _, err := os.Stat(dir); err == nil {
		return dir
	}

	check(e.t, os.MkdirAll(dir, 0o755))
	if _, err := os.Stat(inImage); strings.Trim(name, "0123456789") == "" {
		tool(e.t, "chown", name, dir)
	} else if err == nil {
		tool(e.t, "cp", "-aT", inImage, dir)
	}
	return dir
}

// container is a process with namespaces of its own.
type container struct {
	*engine
	root    string
	prefix  []string // runs a command as the container's user, in its root
	process *os.Process
	log     *journal
	exited  chan struct{}
	status  int
}

// setUpScript takes the root, its mode, the hosts file, mounts as SOURCE:TARGET and a command.
const setUpScript = `
mount --make-rprivate /
hostname kafka
mount --bind "$0" "$0"
mount --bind "$2" /etc/hosts
mount -t proc none "$0/proc"
for m in $3; do mount --bind "${m%:*}" "$0${m#*:}"; done
mount -o "remount,bind,$1" "$0"
shift 3
echo container started
exec "$@"`

// run creates a container and starts it.
func (e *engine) run(s service) *container {
	template, config := sharedImage(e.t, cmp.Or(s.Image, "sluice-dev"))
	c := &container{engine: e, root: filepath.Join(e.t.TempDir(), "root"), log: newJournal(), exited: make(chan struct{})}
	// Scripts change the files in /etc and /opt, so those are no hard links.
	tool(e.t, "sh", "-ec", `cp -al "$0" "$1"; rm -r "$1/etc" "$1/opt"; cp -a "$0/etc" "$0/opt" "$1"`, template, c.root)
	mounts := c.createMounts(s, config)

	unshare, err := exec.LookPath("unshare")
	check(e.t, err)
	c.prefix = slices.Concat([]string{"env", "-i", "HOSTNAME=kafka"}, config.Env)
	for name, value := range s.Environment {
		c.prefix = append(c.prefix, name+"="+value)
	}
	uid, gid, _ := strings.Cut(c.ids(cmp.Or(s.User, config.User)), ":")
	c.prefix = append(c.prefix, unshare, "--root="+c.root, "--wd="+cmp.Or(config.WorkingDir, "/"), "--setuid="+uid, "--setgid="+gid)

	argv := slices.Concat(s.Entrypoint, s.Command)
	if s.Entrypoint == nil {
		argv = slices.Concat(config.Entrypoint, s.Command)
		if s.Command == nil {
			argv = append(argv, config.Cmd...)
		}
	}
	mode := map[bool]string{false: "rw", true: "ro"}[s.ReadOnly]
	setUp := []string{"--net=/run/netns/" + e.inside.namespace, "sh", "-ec", setUpScript, c.root, mode, e.outside.hostsFile, mounts}
	c.start(exec.Command("nsenter", slices.Concat(setUp, c.prefix, argv)...))
	return c
}

// ids looks a user up in the image. A number without a group gets group 0.
func (c *container) ids(user string) string {
	if strings.Contains(user, ":") {
		return user
	}
	if m := regexp.MustCompile(`(?m)^` + user + `:x:(\d+:\d+):`).FindStringSubmatch(read(c.t, c.root+"/etc/passwd")); m != nil {
		return m[1]
	}
	if strings.Trim(user, "0123456789") != "" {
		c.t.Fatalf("the image has no user %s", user)
	}
	return user + ":0"
}

// createMounts creates the volumes and the mount points, and returns the list for setUpScript.
func (c *container) createMounts(s service, config v1.Config) string {
	write(c.t, c.root+"/.dockerenv", "")
	write(c.t, c.root+"/etc/hosts", read(c.t, c.outside.hostsFile))
	write(c.t, c.root+"/dev/null", "")
	check(c.t, os.Symlink("/proc/self/fd", c.root+"/dev/fd"))
	check(c.t, os.Mkdir(c.root+"/proc", 0o755))
	mounts := []string{"/dev/null:/dev/null"}

	volumes := slices.Clone(s.Volumes)
	for dir := range config.Volumes {
		if !slices.ContainsFunc(volumes, func(v string) bool { return strings.HasSuffix(v, ":"+dir) }) {
			volumes = append(volumes, fmt.Sprintf("%x:%s", sha256.Sum256([]byte(c.root)), dir))
		}
	}
	for _, v := range volumes {
		name, dir, _ := strings.Cut(v, ":")
		mounts = append(mounts, c.volume(name, c.root+dir)+":"+dir)
		check(c.t, os.MkdirAll(c.root+dir, 0o755))
	}

	for name, text := range s.Files {
		source := filepath.Join(c.root+".files", name)
		write(c.t, source, text)
		check(c.t, os.Chmod(source, 0o555))
		write(c.t, c.root+name, "")
		mounts = append(mounts, source+":"+name)
	}
	return strings.Join(mounts, " ")
}

func (c *container) start(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS}
	cmd.Stdout, cmd.Stderr = c.log, c.log
	check(c.t, cmd.Start())
	c.process = cmd.Process
	go func() {
		defer close(c.exited)
		cmd.Wait()
		c.status = cmd.ProcessState.ExitCode()
	}()

	c.t.Cleanup(func() {
		if c.kill(); c.t.Failed() {
			c.t.Logf("log of the container:\n%s", c.log)
		}
	})
	c.awaitLog("container started")
}

// kill ends all processes of the container.
func (c *container) kill() {
	c.process.Kill()
	<-c.exited
}

// wait returns the exit status.
func (c *container) wait() int {
	c.t.Helper()
	select {
	case <-c.exited:
	case <-time.After(patience):
		c.t.Fatal("the container keeps running")
	}
	return c.status
}

// awaitLog waits for a pattern, and returns the time at which the text that completed it was written.
func (c *container) awaitLog(pattern string) time.Time {
	c.t.Helper()
	wanted, deadline := regexp.MustCompile(pattern), time.After(patience)
	for exited := false; ; {
		if at, found := c.log.find(wanted); found {
			return at
		} else if exited {
			c.t.Fatalf("the container exited with %d before it logged %q", c.status, pattern)
		}

		select {
		case <-c.log.grown:
		case <-c.exited:
			exited = true
		case <-deadline:
			c.t.Fatalf("the container does not log %q", pattern)
		}
	}
}

// awaitProgram waits until the main process runs a program. Several others precede it, and the process has no command line
// while one replaces another.
func (c *container) awaitProgram(name string) {
	c.t.Helper()
	eventually(c.t, func() error {
		program, _, _ := strings.Cut(read(c.t, fmt.Sprintf("/proc/%d/cmdline", c.process.Pid)), "\x00")
		if filepath.Base(program) != name {
			return fmt.Errorf("the container runs %q, not %s", program, name)
		}
		return nil
	})
}

// exec is "docker exec".
func (c *container) exec(argv ...string) *exec.Cmd {
	enter := []string{"--target", fmt.Sprint(c.process.Pid), "--mount", "--net", "--pid", "--uts"}
	return exec.Command("nsenter", slices.Concat(enter, c.prefix, argv)...)
}

// copyIn is "docker cp". The file appears whole.
func (c *container) copyIn(name, text string) {
	write(c.t, c.root+name+".partial", text)
	check(c.t, os.Chmod(c.root+name+".partial", 0o755))
	check(c.t, os.Rename(c.root+name+".partial", c.root+name))
}

// kcat runs on the engine's machine, and can also resolve the container's name. client starts with the bootstrap address.
func (c *container) kcat(client string, args ...string) *exec.Cmd {
	enter := []string{fmt.Sprintf("--mount=/proc/%d/ns/mnt", c.process.Pid), "--net=/run/netns/" + c.outside.namespace}
	kcat := []string{"timeout", fmt.Sprint(patience.Seconds()), "kcat", "-X", "broker.address.family=v4", "-t", "orders", "-b"}
	return exec.Command("nsenter", slices.Concat(enter, kcat, strings.Fields(client), args)...)
}

func (c *container) produce(client string) {
	c.t.Helper()
	cmd := c.kcat(client, "-P", "-p", "0")
	cmd.Stdin = strings.NewReader(records + "\n")
	succeed(c.t, cmd)
}

func (c *container) consume(client string) {
	c.t.Helper()
	if got := succeed(c.t, c.kcat(client, "-C", "-p", "0", "-e", "-X", "fetch.wait.max.ms=10")); got != records {
		c.t.Fatalf("consumed %q, want %q", got, records)
	}
}

// journal is a container's output.
type journal struct {
	grown chan struct{}

	mu     sync.Mutex
	text   []byte
	writes []journalWrite
}

type journalWrite struct {
	end int
	at  time.Time
}

func newJournal() *journal { return &journal{grown: make(chan struct{}, 1)} }

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.text = append(j.text, p...)
	j.writes = append(j.writes, journalWrite{len(j.text), time.Now()})

	select {
	case j.grown <- struct{}{}:
	default:
	}
	return len(p), nil
}

func (j *journal) find(pattern *regexp.Regexp) (at time.Time, found bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	match := pattern.FindIndex(j.text)
	if match == nil {
		return at, false
	}
	return j.writes[slices.IndexFunc(j.writes, func(w journalWrite) bool { return w.end >= match[1] })].at, true
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return string(j.text)
}

var unpacked struct {
	sync.Mutex
	configs map[string]v1.Config
}

// sharedImage unpacks each image once. The caller must not change its files.
func sharedImage(t testing.TB, name string) (root string, config v1.Config) {
	unpacked.Lock()
	defer unpacked.Unlock()
	if unpacked.configs == nil {
		unpacked.configs = map[string]v1.Config{}
	}

	root = filepath.Join(checkout.temp, "images", name)
	if _, done := unpacked.configs[name]; !done {
		check(t, os.MkdirAll(root, 0o755))
		unpacked.configs[name] = unpackImageTo(t, name, root)
	}
	return root, unpacked.configs[name]
}
