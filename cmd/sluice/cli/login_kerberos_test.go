package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Dynamic settings: sasl.kerberos.principal.to.local.rules, sasl.kerberos.service.name.
func TestKerberosLogins(t *testing.T) {
	isolated(t, func(t *testing.T) {
		l, err := listenLoopback()
		if err != nil {
			t.Fatal(err)
		}
		kdc := kerberostest.StartKDC(t, l, clock.System)
		krb5 := secretFile(t, "[libdefaults]", "default_realm = A.TEST", "[realms]", "A.TEST = {", "kdc = "+l.Addr().String(), "}")
		keytab := kerberostest.File(t, kerberostest.Keytab(
			kerberostest.KeyOf("bob@A.TEST", 1), kerberostest.KeyOf("admin@A.TEST", 1), kerberostest.KeyOf("kafka/localhost@A.TEST", 1)))
		granting := kerberostest.NewAttempt("admin@A.TEST", kerberostest.KeyOf("krbtgt/A.TEST@A.TEST", 1), time.Now())
		tickets := kerberostest.File(t, granting.TicketFile())
		entry := func(principal string) string {
			return fmt.Sprintf("%s required useKeyTab=true keyTab=%q principal=%q;", authn.KerberosModule, keytab, principal)
		}

		f := startWithSASL(t, t.TempDir(), "sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-512", "sluice.kerberos.config.file="+krb5,
			"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+entry("kafka/localhost"), "listeners=SASL_PLAINTEXT://:0", "super.users=User:admin",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "sluice.cluster.id=sourcesourcesourcesouA")
		f.addr = "localhost" + f.addr[strings.LastIndexByte(f.addr, ':'):]
		f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER="+f.addr)
		f.env = append(f.env, "KRB5_CONFIG="+krb5+".missing:"+krb5, "KRB5CCNAME="+tickets+".missing", "XDG_CONFIG_HOME="+t.TempDir())
		file := func(lines ...string) string {
			return secretFile(t, append(lines, "security.protocol=SASL_PLAINTEXT")...)
		}
		java := file("sasl.kerberos.service.name=kafka", "sasl.jaas.config="+entry("admin"))
		cached := file(fmt.Sprintf("sasl.jaas.config=%s required useTicketCache=true ticketCache=%q;", authn.KerberosModule, tickets))

		f.expectExit(0, "created", "", "topic create orders -p 1 --command-config "+java)
		f.expectExit(0, "", "hello\n", "produce orders --command-config "+java)
		f.expectExit(0, "saved", "", "context set site --sasl-mechanism GSSAPI -b "+f.addr)
		for _, line := range []string{
			"topic list --command-config " + cached,
			"topic list --command-config " + file("sasl.kerberos.keytab="+keytab, "sasl.kerberos.principal=admin@A.TEST"),
			"KAFKA_OPTS=-Djava.security.auth.login.config=" + secretFile(t, "KafkaClient {", entry("admin"), "};") + " topic list --command-config " + file(),
			"KRB5CCNAME=FILE:" + tickets + " topic list --sasl-mechanism gssapi",
			"KRB5CCNAME=" + tickets + " topic list --context site",
			"KRB5_CLIENT_KTNAME=" + keytab + " topic list --sasl-mechanism GSSAPI --user admin",
			"SLUICE_USER=bob SLUICE_SASL_MECHANISM=PLAIN kafka-topics --list --bootstrap-server " + f.addr + " --command-config " + java,
			"SLUICE_USER=admin SLUICE_PASSWORD=secret topic list --command-config " + file("sasl.kerberos.service.name=kafka"),
			"topic list --user admin --command-config " + file("sasl.jaas.config="+entry("bob")),
			"SLUICE_USER=admin SLUICE_PASSWORD=secret SLUICE_SASL_MECHANISM=SCRAM-SHA-512 kafka-topics --list --bootstrap-server " + f.addr +
				" --command-config " + file("sasl.mechanism=GSSAPI"),
		} {
			f.expectExit(0, "orders", "", line)
		}

		f.expectExit(exitDenied, "", "", "KRB5_CLIENT_KTNAME="+keytab+" topic create of-bob --sasl-mechanism GSSAPI")
		f.expectExit(exitDenied, "run kinit", "", "topic list --sasl-mechanism GSSAPI")
		f.expectExit(exitDenied, "is not a file", "", "KRB5CCNAME=KCM: topic list --sasl-mechanism GSSAPI")
		f.expectExit(exitDenied, "does not know", "", "consume orders -X sasl.kerberos.service.name=other --command-config "+java)

		setRules := "config set broker 1 --command-config " + java + " sasl.kerberos.principal.to.local.rules="
		if r := f.run("", strings.Fields(setRules+"RULE:[1:$2]")...); r.code == 0 || !strings.Contains(r.errOut, "$2 is not a component") {
			t.Errorf("a rule that admits nobody got %+v", r)
		}
		f.expectExit(0, "changed", "", setRules+"RULE:[1:$1]s/bob/admin/")
		f.expectExit(0, "orders", "", "KRB5_CLIENT_KTNAME="+keytab+" topic list --sasl-mechanism GSSAPI")

		// The broker's principal decides which tickets it accepts, so another service name locks nobody out.
		f.expectExit(0, "changed", "", "config set broker 1 --command-config "+java+" sasl.kerberos.service.name=other")
		f.expectExit(0, "orders", "", "topic list --command-config "+java)

		target := start(t)
		target.env = append(target.env, "KAFKA_OPTS=-Djava.security.krb5.conf="+krb5)
		target.expectExit(exitUsage, "needs a keytab", "", "mirror create old --from "+f.addr+" --source-config "+cached)
		target.expectExit(0, "1 partition", "", "mirror create old --from "+f.addr+" --source-config "+java)
		target.expectExit(0, "hello", "", "consume orders -n 1")

		kdc.Rotations.Add(1)
		f.expectExit(exitDenied, "GSSAPI rejected the credentials", "", "topic list --command-config "+java)
		f.expectExit(0, "needs key version 2", "", "SLUICE_PASSWORD=secret cluster clients GSSAPI --user admin -o json")
	})
}

func TestConsumeFailsWithoutTicket(t *testing.T) {
	isolated(t, func(t *testing.T) {
		krb5 := secretFile(t, "[libdefaults]", "default_realm = A.TEST")
		keytab := kerberostest.File(t, kerberostest.Keytab(kerberostest.KeyOf("kafka/localhost@A.TEST", 1)))
		f := startWithSASL(t, t.TempDir(), "sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-512", "sluice.kerberos.config.file="+krb5,
			"listeners=SASL_PLAINTEXT://:0", "connections.max.reauth.ms=2000",
			fmt.Sprintf("listener.name.sasl_plaintext.gssapi.sasl.jaas.config=%s required keyTab=%q principal=\"kafka/localhost\";",
				authn.KerberosModule, keytab))

		ticket := kerberostest.NewAttempt("alice@A.TEST", kerberostest.KeyOf("kafka/localhost@A.TEST", 1), time.Now())
		ticket.Ticket.EndTime = time.Now().Add(5 * time.Second)
		f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER=localhost"+f.addr[strings.LastIndexByte(f.addr, ':'):], "KRB5_CONFIG="+krb5,
			"KRB5CCNAME="+kerberostest.File(t, ticket.TicketFile()), "SLUICE_SASL_MECHANISM=GSSAPI")

		f.expectExit(0, "created", "", "topic create orders -p 1")
		f.expectExit(exitDenied, "kinit", "", "consume orders --timeout 2s")
	})
}
