package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
)

// deployedProperties is the server.properties of both systems. Its arguments are the id, the voters, the data directory,
// the keystore, the truststore and the addresses of five listeners. Only the driver uses PLAINTEXT, as a super user.
// The cipher suite is Go's choice; Java would choose AES-256, which costs more.
const deployedProperties = `process.roles=broker,controller
node.id=%[1]d
controller.quorum.voters=%[2]s
log.dirs=%[3]s
listeners=PLAINTEXT://%[6]s,CONTROLLER://%[7]s,CLIENTS://%[8]s,PEERS://%[9]s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL,CLIENTS:SASL_SSL,PEERS:SSL
controller.listener.names=CONTROLLER
inter.broker.listener.name=PEERS
ssl.keystore.type=PEM
ssl.keystore.location=%[4]s
ssl.truststore.type=PEM
ssl.truststore.location=%[5]s
ssl.client.auth=required
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.clients.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:CN=bench
min.insync.replicas=2
group.initial.rebalance.delay.ms=1000
socket.send.buffer.bytes=-1
socket.receive.buffer.bytes=-1
replica.socket.receive.buffer.bytes=-1
log.retention.check.interval.ms=5000
log.segment.delete.delay.ms=200
log.initial.task.delay.ms=1000
sluice.http.listeners=%[10]s
sluice.http.allow.anonymous=true
`

// newDeployed configures three secured brokers in dir. with are more settings for Sluice, key=value with commas.
func newDeployed(c contender, dir, with string) (*system, error) {
	const brokers, listeners = 3, 5
	base, err := freePorts(brokers * listeners)
	if err != nil {
		return nil, err
	}
	at := func(broker, listener int) string { return fmt.Sprint("127.0.0.1:", base+listeners*broker+listener) }

	keystore := filepath.Join(dir, "keystore.pem")
	truststore := filepath.Join(dir, "truststore.pem")
	if err := createStores(keystore, truststore); err != nil {
		return nil, err
	}

	var voters, clients []string
	for i := range brokers {
		voters = append(voters, fmt.Sprint(i+1, "@", at(i, 1)))
		clients = append(clients, at(i, 2))
	}

	s := &system{name: c.name, login: login{Address: strings.Join(clients, ","), Truststore: truststore, SCRAM: true}}
	for i := range brokers {
		data := filepath.Join(dir, fmt.Sprint("broker-", i+1))
		properties := data + ".properties"
		text := fmt.Sprintf(deployedProperties, i+1, strings.Join(voters, ","), data, keystore, truststore,
			at(i, 0), at(i, 1), at(i, 2), at(i, 3), at(i, 4))

		b := &broker{name: fmt.Sprint(c.name, " ", i+1), address: at(i, 0), output: data + ".log"}
		if c.isKafka() {
			b.argv = []string{kafkaTool(), "serve", properties}
			b.format = []string{kafkaTool(), "storage", "format", "-t", "c2x1aWNlLWJlbmNobWFyaw", "-c", properties}
			b.env = []string{"KAFKA_LOG_LEVEL=INFO", "JDK_JAVA_OPTIONS=" + keepCompilerThreads}
		} else {
			b.argv = []string{c.binary, "serve", properties}
			b.http = at(i, 4)
			text += strings.ReplaceAll(with, ",", "\n")
		}

		if err := os.WriteFile(properties, []byte(text), 0o644); err != nil {
			return nil, err
		}
		if err := b.formatDir(); err != nil {
			return nil, err
		}
		s.brokers = append(s.brokers, b)
		s.dataDirs = append(s.dataDirs, data)
	}
	return s, nil
}

func createStores(keystore, truststore string) error {
	pem, err := createKeystore(keystore)
	if err != nil {
		return err
	}

	start := bytes.Index(pem, []byte("-----BEGIN CERTIFICATE"))
	if start < 0 {
		return errors.New("openssl printed no certificate")
	}
	return os.WriteFile(truststore, pem[start:], 0o644)
}

// startDeployed starts the brokers, and creates the applications' user and ACLs.
func (s *system) startDeployed() error {
	if _, err := s.start(); err != nil {
		return err
	}

	err := s.poll("three brokers", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		brokers, err := admin.ListBrokers(ctx)
		return len(brokers) == len(s.brokers), err
	})
	if err != nil {
		return err
	}

	return s.administer(func(ctx context.Context, admin *kadm.Client) error {
		user := kadm.UpsertSCRAM{User: securedUser, Password: securedPassword, Mechanism: kadm.ScramSha256, Iterations: 4096}
		altered, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{user})
		if err = cmp.Or(err, altered.Error()); err != nil {
			return fmt.Errorf("create a user: %w", err)
		}

		grant := kadm.NewACLs().Allow("User:" + securedUser).Topics("bench-").Groups("bench-")
		return allowReadAndWrite(ctx, admin, grant.ResourcePatternType(kadm.ACLPatternPrefixed))
	})
}

// discard kills the brokers and deletes their data, so that the next system has the machine to itself. Their logs stay.
func (s *system) discard() {
	for _, b := range s.brokers {
		b.signal(syscall.SIGKILL)
		b.reap()
	}

	for _, dir := range s.dataDirs {
		os.RemoveAll(dir)
	}
	syscall.Sync()
	awaitDiscards(filepath.Dir(s.dataDirs[0]))
}
