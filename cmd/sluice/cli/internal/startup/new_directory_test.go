package startup

import (
	"fmt"
	"strings"
	"testing"
)

// TestOnlyExistingDataStartsWithoutWhatItAsksFor expects the setting that resolves each case, in an error or in a warning.
func TestOnlyExistingDataStartsWithoutWhatItAsksFor(t *testing.T) {
	const (
		mounted = "/mnt/shared/config/server.properties="
		used    = " /var/lib/sluice/sluice.format /var/lib/sluice/" + MarkerFile + " /var/lib/sluice/" + ImageMarkerFile
	)
	for _, c := range []struct {
		container
		own           map[string]string
		remedy        string
		inDevelopment bool // the development image starts anyway
	}{
		{own: map[string]string{"default.replication.factor": "3"}, remedy: "KAFKA_DEFAULT_REPLICATION_FACTOR=1", inDevelopment: true},
		{container: container{env: "KAFKA_CFG_MIN_INSYNC_REPLICAS=2"}, remedy: "KAFKA_CFG_MIN_INSYNC_REPLICAS=1", inDevelopment: true},
		{container: container{env: "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3"}, remedy: "KAFKA_SLUICE_SEEDS=", inDevelopment: true},
		{container: container{env: "KAFKA_PROCESS_ROLES=broker"}, remedy: "KAFKA_SLUICE_SEEDS=", inDevelopment: true},
		{container: container{env: "KAFKA_ZOOKEEPER_CONNECT=z:2181 KAFKA_BROKER_ID=2"}, remedy: "KAFKA_SLUICE_SEEDS="},
		{container: container{env: "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=false"}, remedy: "KAFKA_AUTHORIZER_CLASS_NAME="},
		{container: container{env: "KAFKA_SUPER_USERS=User:admin"}, remedy: "KAFKA_AUTHORIZER_CLASS_NAME=org.apache"},
		{own: map[string]string{"listener.name.a.plain.sasl.jaas.config": `a required user_a="${env:A}";`}, remedy: "KAFKA_CONFIG_PROVIDERS"},
		{container: container{env: "KAFKA_LOG_RETENTION_DAYS=365"}, remedy: "KAFKA_LOG_RETENTION_MS in milliseconds"},
		{container: container{env: "KAFKA_CFG_LOG_RETENSION_HOURS=-1"}, remedy: "KAFKA_LOG_RETENTION_HOURS in hours"},
		{container: container{env: "KAFKA_LOG_RETENTION_BYTE=9"}, remedy: "so the default would decide which records are deleted: set KAFKA_LOG_RETENTION_BYTES in bytes"},
		{container: container{env: "KAFKA_LOG_RETENTION_DAYS=365 KAFKA_LOG_RETENTION_HOURS=24"}, remedy: "so KAFKA_LOG_RETENTION_HOURS would decide"},
		{own: map[string]string{"retention.ms": "-1"}, remedy: "KAFKA_LOG_RETENTION_MS"},
		{container: container{env: "KAFKA_KRAFT_CLUSTER_ID_FILE=/id"}, remedy: "CLUSTER_ID"},
		{container: container{files: mounted + "listeners=SASL_PLAINTEXT://:9092"}, own: map[string]string{"node.id": "1"}, remedy: "listeners"},
		{container: container{files: mounted + "authorizer.class.name=a"}, own: map[string]string{"node.id": "1"}, remedy: "authorizer.class.name"},
	} {
		development, existing := c.container, c.container
		development.development = true
		existing.files += used

		for variant, starts := range map[container]bool{c.container: false, development: c.inDevelopment, existing: true} {
			variant.create(t)
			got, err := variant.load(c.own)
			if said := fmt.Sprint(got.Warnings, err); (err == nil) != starts || !strings.Contains(said, c.remedy) {
				t.Errorf("%+v, %v: %s", variant, c.own, said)
			}
		}
	}
}

func TestSuperUsersStartWithAChoiceOfAuthorizer(t *testing.T) {
	for _, env := range []string{
		"KAFKA_SUPER_USERS=",
		"KAFKA_SUPER_USERS=User:admin KAFKA_AUTHORIZER_CLASS_NAME=",
		"KAFKA_CFG_SUPER_USERS=User:admin KAFKA_AUTHORIZER_CLASS_NAME=",
		"KAFKA_CFG_SUPER_USERS=User:admin KAFKA_CFG_AUTHORIZER_CLASS_NAME=",
		"KAFKA_SUPER_USERS=User:admin KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	} {
		c := container{env: env}
		c.create(t)
		if _, err := c.load(nil); err != nil {
			t.Errorf("%s: %v", env, err)
		}
	}
}

func TestSoleZooKeeperBrokerStarts(t *testing.T) {
	for _, id := range []string{"", " KAFKA_BROKER_ID=0", " KAFKA_BROKER_ID=1"} {
		c := container{env: "KAFKA_ZOOKEEPER_CONNECT=z:2181" + id}
		c.create(t)
		if _, err := c.load(nil); err != nil {
			t.Errorf("%s: %v", c.env, err)
		}
	}
}

func TestImagesListenOnAllInterfaces(t *testing.T) {
	for _, c := range []container{
		{}, {development: true}, {env: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092"}, {env: "KAFKA_PORT=9092"},
		{files: "/var/lib/sluice/sluice.format"},
	} {
		c.create(t)
		got, err := c.load(nil)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if listeners := got.Static.Get("listeners"); listeners != "PLAINTEXT://:9092" {
			t.Errorf("%+v: listeners=%s", c, listeners)
		}
	}
}
