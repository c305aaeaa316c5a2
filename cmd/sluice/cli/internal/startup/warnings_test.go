package startup

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

func TestWarningsNameEachKeyOnceAsWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		file, env string
		rejected  bool
		want      []string // a part of each warning
	}{
		{env: "KAFKA_ENABLE_KRAFT=yes"},
		{env: "KAFKA_ENABLE_KRAFT=no KAFKA_CFG_ZOOKEEPER_CONNECT=z:2181", want: []string{"runs as a single node"}},
		{env: "KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS=b", want: []string{"creates no users"}},
		{env: "KAFKA_CFG_NUM_PARTITONS=3", want: []string{"unknown key KAFKA_CFG_NUM_PARTITONS, did you mean num.partitions?"}},
		{env: "KAFKA_A__B___C=", want: []string{"unknown key KAFKA_A__B___C"}},
		{env: "KAFKA_SEGMENT_MS=1", want: []string{"KAFKA_SEGMENT_MS is a topic setting"}},
		{env: "KAFKA_RETENTION_MS=1", want: []string{"KAFKA_RETENTION_MS is not read"}},
		{file: "num.partitons=3", want: []string{"file: unknown key num.partitons"}},
		{file: "metadata.log.dir=m\nnum.io.threads=1", env: "KAFKA_CFG_NUM_NETWORK_THREADS=1",
			want: []string{"Sluice: num.io.threads, KAFKA_CFG_NUM_NETWORK_THREADS", "metadata.log.dir is not used"}},
		{file: "create.topic.policy.class.name=a", rejected: true},
		{file: "zookeeper.connect=z:2181\nmin.insync.replicas=2", rejected: true},
		{file: "KAFKA_LOG_DIRS=a\nKAFKA_NODE_ID=1", rejected: true},
		{file: "Listeners=a\nxyzzy=1", rejected: true, want: []string{"unknown key xyzzy"}},
	} {
		got, err := load(t, c.file, c.env)
		contains := func(w config.Warning, part string) bool { return strings.Contains(w.Text, part) }
		if (err != nil) != c.rejected || !slices.EqualFunc(got.Warnings, c.want, contains) {
			t.Errorf("%+v: got %v, %v", c, got.Warnings, err)
		}
	}
}

func TestOverriddenInputsAreNamed(t *testing.T) {
	const mounted = "/mnt/shared/config/server.properties=log.retention.hours=8760 "
	for _, c := range []struct {
		container
		own  map[string]string
		want string
	}{
		{container: container{files: mounted, env: "KAFKA_LOG_RETENTION_MS=5"}, want: "hours=8760 is overridden by KAFKA_LOG_RETENTION_MS=5 from"},
		{
			container: container{env: "KAFKA_LOG_ROLL_HOURS=1"}, own: map[string]string{"log.roll.ms": "5"},
			want: "KAFKA_LOG_ROLL_HOURS=1 is overridden by log.roll.ms=5 from server.properties",
		},
		{container: container{files: mounted}, own: map[string]string{"node.id": "1"}, want: "config/server.properties is not read, because"},
		{container: container{files: mounted + "/etc/kafka/kafka.properties=node.id=1"}, want: "kafka.properties is not read, because"},
		{container: container{env: "KAFKA_NODE_ID=1 KAFKA_CFG_NODE_ID=2"}, want: "KAFKA_NODE_ID is overridden by KAFKA_CFG_NODE_ID"},
		{
			container: container{env: "CLUSTER_ID=clusterclusterclusterQ KAFKA_SLUICE_CLUSTER_ID=clusterclusterclusterA"},
			want:      "of CLUSTER_ID is overridden by KAFKA_SLUICE_CLUSTER_ID",
		},
		{
			container: container{env: "KAFKA_SSL_KEYSTORE_FILENAME=a KAFKA_SSL_KEYSTORE_LOCATION=/b"},
			want:      "KAFKA_SSL_KEYSTORE_FILENAME is overridden by KAFKA_SSL_KEYSTORE_LOCATION",
		},
		{container: container{env: "KAFKA_SLUICE_HTTP_LISTENERS=127.0.0.1:1"}},
	} {
		c.create(t)
		got, err := c.load(c.own)
		ignored := slices.DeleteFunc(got.Warnings, func(w config.Warning) bool { return !w.Ignored })
		if err != nil || len(ignored) != min(len(c.want), 1) || (c.want != "" && !strings.Contains(ignored[0].Text, c.want)) {
			t.Errorf("%+v: got %v, %v", c, ignored, err)
		}
	}
}
