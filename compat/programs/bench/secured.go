package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	securedName                  = "SASL_SSL, 10,000 ACLs"
	securedUser, securedPassword = "bench", "bench-password"
)

// securedCase restarts both systems with an additional SASL_SSL listener and an authorizer. The load logs in as a user
// who has only a prefixed ACL. The driver keeps using the plaintext listener, as a super user.
type securedCase struct{}

func (securedCase) key() string { return securedName }
func (securedCase) size() int   { return 1 }

func (securedCase) run(t *table, systems []*system, s settings) error {
	keystore := filepath.Join(s.dir, "keystore.pem")
	if _, err := createKeystore(keystore); err != nil {
		return err
	}
	for _, sys := range systems {
		if err := sys.secure(keystore); err != nil {
			return err
		}
	}
	if len(systems) > 1 {
		progress("warming Kafka up over TLS for %s", s.warm)
		if err := warmUp(systems[1], s.warm, nil); err != nil {
			return err
		}
	}
	for _, load := range []loadOptions{{Kind: "produce", Warm: 2 * time.Second}, {Kind: "consume", Records: 1_500_000}} {
		load.Partitions, load.Size, load.Linger, load.Spell = 6, 1024, 5*time.Millisecond, 8*time.Second
		c := benchCase{load.Kind + " 1 KiB, 6 partitions, " + securedName, 1, relaxed, unsynced, load, []line{rate, cpu.atMost(0.5)}}
		if err := c.run(t, systems, s); err != nil {
			return err
		}
	}
	return nil
}

// createKeystore writes a key and its self-signed certificate to a PEM file, and returns the file's content.
func createKeystore(file string) ([]byte, error) {
	pem, err := exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bench",
		"-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "-").Output()
	if err = errors.Join(err, os.WriteFile(file, pem, 0o600)); err != nil {
		return nil, fmt.Errorf("create a certificate with openssl: %w", err)
	}
	return pem, nil
}

// login directs a load to SASL_SSL listeners. The zero value means plaintext.
type login struct {
	Address    string // with commas
	Truststore string
	SCRAM      bool // SCRAM-SHA-256 instead of PLAIN
}

// secure restarts a system of one broker. It stays secured, so securedCase must be the last experiment.
func (s *system) secure(keystore string) error {
	port, err := freePorts(1)
	if err != nil {
		return err
	}
	b := s.brokers[0]
	s.login = login{Address: fmt.Sprint("127.0.0.1:", port), Truststore: keystore}
	clients := "PLAINTEXT://" + b.address + ",SASL_SSL://" + s.login.Address
	s.stop()
	for _, setting := range []string{
		fmt.Sprint("listeners=", clients, ",CONTROLLER://127.0.0.1:", netip.MustParseAddrPort(b.address).Port()+1),
		"advertised.listeners=" + clients, "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + keystore, "sasl.enabled.mechanisms=PLAIN",
		"ssl.cipher.suites=TLS_AES_128_GCM_SHA256", // Go's choice. Java would choose AES-256, which costs more.
		fmt.Sprintf("listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			"required user_%s=%q;", securedUser, securedPassword),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"sluice.http.allow.anonymous=true", // For profiles.
	} {
		b.argv = append(b.argv, "--override", setting)
	}
	if _, err := s.start(); err != nil {
		return err
	}
	return s.administer(createACLs)
}

// createACLs grants Read and Write on 100 topics or prefixes to each of 50 tenants, and on its topics to the load.
func createACLs(ctx context.Context, admin *kadm.Client) error {
	grants := []*kadm.ACLBuilder{kadm.NewACLs().Allow("User:" + securedUser).Topics("bench-").ResourcePatternType(kadm.ACLPatternPrefixed)}
	for tenant := range 50 {
		topics := make([]string, 100)
		for i := range topics {
			topics[i] = fmt.Sprintf("%c-tenant-%d.topic-%d", 'a'+tenant%26, tenant, i)
		}
		pattern := []kadm.ACLPattern{kadm.ACLPatternLiteral, kadm.ACLPatternPrefixed}[tenant%2]
		grants = append(grants, kadm.NewACLs().Allow(fmt.Sprint("User:tenant-", tenant)).Topics(topics...).ResourcePatternType(pattern))
	}
	return allowReadAndWrite(ctx, admin, grants...)
}

func allowReadAndWrite(ctx context.Context, admin *kadm.Client, grants ...*kadm.ACLBuilder) error {
	for _, grant := range grants {
		results, err := admin.CreateACLs(ctx, grant.Operations(kadm.OpRead, kadm.OpWrite))
		if i := slices.IndexFunc(results, func(r kadm.CreateACLsResult) bool { return r.Err != nil }); i >= 0 {
			err = results[i].Err
		}
		if err != nil {
			return fmt.Errorf("create ACLs: %w", err)
		}
	}
	return nil
}

// newClient connects to the brokers of the load, and logs in if they are secured.
func (o loadOptions) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	if o.Login.Address == "" {
		return kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(o.Address, ",")...))...)
	}
	pem, err := os.ReadFile(o.Login.Truststore)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)

	mechanism := plain.Auth{User: securedUser, Pass: securedPassword}.AsMechanism()
	if o.Login.SCRAM {
		mechanism = scram.Auth{User: securedUser, Pass: securedPassword}.AsSha256Mechanism()
	}
	return kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(o.Login.Address, ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(mechanism))...)
}
