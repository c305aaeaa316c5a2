package chaos

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/volume"
)

// speakerVar has the test binary run as a speaker: a process at one end of a network.
const speakerVar = "SLUICE_CHAOS_SPEAKER"

func TestMain(m *testing.M) {
	if address := os.Getenv(speakerVar); address != "" {
		speak(address)
		return
	}
	volume.ServeIfAsked()
	enterOwnMounts()
	os.Exit(cluster.Main(m))
}

// speak prints what comes to its listener, and sends what it is told: "address text" on its input.
func speak(address string) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		panic(err)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go io.Copy(os.Stdout, c)
		}
	}()
	fmt.Println("ready")
	to := map[string]net.Conn{}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		address, text, _ := strings.Cut(in.Text(), " ")
		if to[address] == nil {
			if to[address], err = net.Dial("tcp", address); err != nil {
				panic(err)
			}
		}
		fmt.Fprintln(to[address], text)
	}
}

// speaker is that process as the test sees it.
type speaker struct {
	in      io.Writer
	process *os.Process

	mu    sync.Mutex
	heard string
}

func startSpeaker(t *testing.T, s site) *speaker {
	t.Helper()
	line := append(append([]string{}, s.within...), os.Args[0])
	command := exec.Command(line[0], line[1:]...)
	command.Env = append(os.Environ(), speakerVar+"="+s.peer)
	command.Stderr = os.Stderr
	out := &speaker{}
	command.Stdout = out
	var err error
	if out.in, err = command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	out.process = command.Process
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	out.wait(t, "ready")
	return out
}

func (s *speaker) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard += string(b)
	return len(b), nil
}

func (s *speaker) has(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.heard, text+"\n")
}

func (s *speaker) wait(t *testing.T, text string) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !s.has(text); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%q was not heard within 20 s", text)
		}
	}
}

// TestNetworksCutOneWay says the same things over both kinds of network.
func TestNetworksCutOneWay(t *testing.T) {
	t.Run("namespaces", func(t *testing.T) {
		n, err := newNamespaces(t, 2)
		if err != nil {
			cluster.SkipUnlessRequired(t, "the proxies stand in here: %v", err)
		}
		cutOneWay(t, n, make([]*speaker, 3))
	})
	t.Run("proxies", func(t *testing.T) {
		speakers := make([]*speaker, 3)
		cutOneWay(t, newProxies(t, 2, func(n int) int { return speakers[n].process.Pid }), speakers)
	})
}

func cutOneWay(t *testing.T, n network, speakers []*speaker) {
	for i := 1; i <= 2; i++ {
		speakers[i] = startSpeaker(t, n.site(i))
	}
	say := func(from, to int, text string) { fmt.Fprintln(speakers[from].in, n.site(to).toPeer, text) }
	say(1, 2, "one")
	say(2, 1, "two")
	speakers[2].wait(t, "one")
	speakers[1].wait(t, "two")
	n.cut(1, 2)
	say(1, 2, "three")
	time.Sleep(300 * time.Millisecond)
	if speakers[2].has("three") {
		t.Error("a cut lets bytes through")
	}
	n.heal(1, 2)
	speakers[2].wait(t, "three")
	// The other way, on the connection that the listener of 1 has taken, and to the clients.
	n.cut(1, clients)
	say(2, 1, "four")
	speakers[1].wait(t, "four")
	if c, err := net.DialTimeout("tcp", n.site(2).toPeer, 5*time.Second); err != nil {
		t.Error(err)
	} else {
		c.Close()
	}
	n.heal(1, clients)
}
