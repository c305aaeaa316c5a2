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
		{env: "KAFKA_RETENTION_MS=1", want: []string{"KAFKA_RETENTION_MS is a topic setting"}},
		{file: "num.partitons=3", want: []string{"file: unknown key num.partitons"}},
		{file: "metadata.log.dir=m\nnum.io.threads=1", env: "KAFKA_CFG_NUM_NETWORK_THREADS=1",
			want: []string{"Sluice: num.io.threads, KAFKA_CFG_NUM_NETWORK_THREADS", "metadata.log.dir is not used"}},
		{file: "create.topic.policy.class.name=a", want: []string{"NOT ENFORCED"}},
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
