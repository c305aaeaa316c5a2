package diff

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// kafkaTool is where the script that runs Apache Kafka is looked for, from the repository's root,
// unless KAFKA_TOOL names it.
const kafkaTool = "compat/rigs/kafka/kafka"

// kafka is a running Apache Kafka broker, or several.
type kafka struct {
	tool, dir, address string
	release            string
	brokers            int
}

// startKafka formats a directory and starts a broker in it with the settings given; or several.
func startKafka(root, dir, release string, brokers int, settings []string) (*kafka, error) {
	address, err := freePorts()
	if err != nil {
		return nil, err
	}
	tool := os.Getenv("KAFKA_TOOL")
	if tool == "" {
		tool = filepath.Join(root, kafkaTool)
	}
	k := &kafka{tool: tool, dir: filepath.Join(dir, "kafka"), address: address, release: release, brokers: max(brokers, 1)}
	_, port, _ := strings.Cut(address, ":")
	if brokers > 1 { // on every tenth port; that they are free is likely
		return k, k.command(append([]string{"cluster", k.dir, port, strconv.Itoa(brokers)}, settings...)...)
	}
	if slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, dynamicQuorum) }) {
		return k, k.startDynamic(port, settings)
	}
	return k, k.command(append([]string{"start", k.dir, port}, settings...)...)
}

// dynamicQuorum is the key that asks for a quorum whose voters can be changed (KIP-853). Its value does
// not matter: Kafka gets its own address, and our broker runs as a single node without the key.
const dynamicQuorum = "controller.quorum.bootstrap.servers="

// startDynamic formats a directory by itself, since the script knows static voters alone.
func (k *kafka) startDynamic(port string, settings []string) error {
	n, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	conf := []string{
		"process.roles=broker,controller", "node.id=1", "controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", n, n+1),
		fmt.Sprintf("advertised.listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", n, n+1),
		"inter.broker.listener.name=PLAINTEXT", "log.dirs=" + k.dir + "/data",
	}
	conf = append(conf, settings...)
	conf = append(conf, fmt.Sprintf("%s127.0.0.1:%d", dynamicQuorum, n+1)) // the last one counts
	if err := os.MkdirAll(k.dir, 0o755); err != nil {
		return err
	}
	file := filepath.Join(k.dir, "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(conf, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	if err := k.command("storage", "format", "--standalone", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file); err != nil {
		return err
	}
	return k.command("restart", k.dir)
}

// freePorts returns an address whose port and the next one nothing listens on: Kafka's controller
// takes the second.
func freePorts() (string, error) {
	for range 100 {
		first, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		defer first.Close()
		port := first.Addr().(*net.TCPAddr).Port
		second, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
		if err == nil {
			return first.Addr().String(), second.Close()
		}
	}
	return "", fmt.Errorf("no two free ports side by side")
}

// command runs the script; a small heap is enough here and leaves memory to the rest of the machine.
func (k *kafka) command(arguments ...string) error {
	c := exec.Command(k.tool, arguments...)
	c.Env = append(os.Environ(), "KAFKA_HEAP=-Xms256M -Xmx512M", "KAFKA_VERSION="+k.release)
	// Into a file, because the broker inherits the descriptor and a pipe would never end.
	out, err := os.Create(k.dir + ".out")
	if err != nil {
		return err
	}
	defer out.Close()
	c.Stdout, c.Stderr = out, out
	if err := c.Run(); err != nil {
		text, _ := os.ReadFile(out.Name())
		return fmt.Errorf("kafka %s: %w\n%s", arguments[0], err, text)
	}
	return nil
}

func (k *kafka) Address() string { return k.address }

// AddressOf is the address of one of several.
func (k *kafka) AddressOf(node int) string {
	host, port, _ := net.SplitHostPort(k.address)
	n, _ := strconv.Atoi(port) // freePorts made it
	return net.JoinHostPort(host, strconv.Itoa(n+10*(node-1)))
}

func (k *kafka) dirOf(node int) string { return filepath.Join(k.dir, strconv.Itoa(node)) }

// Stop stops one of several cleanly.
func (k *kafka) Stop(node int) error { return k.command("stop", k.dirOf(node)) }

// Start starts it again.
func (k *kafka) Start(node int) error { return k.command("restart", k.dirOf(node)) }

// Restart stops the broker cleanly and starts it again.
func (k *kafka) Restart() error {
	if err := k.command("stop", k.dir); err != nil {
		return err
	}
	return k.command("restart", k.dir)
}

func (k *kafka) stop() error {
	if k.brokers == 1 {
		return k.command("stop", k.dir)
	}
	var errs []error
	for node := 1; node <= k.brokers; node++ {
		errs = append(errs, k.command("stop", k.dirOf(node), "-9")) // without a majority none ends by itself
	}
	return errors.Join(errs...)
}
