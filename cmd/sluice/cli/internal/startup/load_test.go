package startup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

// load reads a properties file and an environment. Image paths are below the working directory.
func load(t *testing.T, file, environment string) (Result, error) {
	t.Helper()
	values, err := config.ParseProperties(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	environ, variables := strings.Fields(environment), map[string]string{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		variables[name] = value
	}
	return Load(Input{
		Layers: []config.Layer{{Name: "file", Values: values}, {Name: Environment, Values: config.FromEnv(environ)}},
		Getenv: func(name string) string { return variables[name] }, DefaultDir: "default", Hostname: "self", Root: ".",
	})
}

func write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

const envProvider = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"

func TestAccepted(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("ZONE", "west")
	write(t, "etc/kafka/secrets/password", "hunter2\r\n")
	for _, c := range []struct{ file, env, settings, warning string }{
		{file: "host.name=127.0.0.1\nport=7000", settings: "listeners=PLAINTEXT://127.0.0.1:7000"},
		{file: "host.name=::1\nadvertised.port=80", settings: "listeners=PLAINTEXT://[::1]:9092 advertised.listeners=PLAINTEXT://[::1]:80"},
		{file: "port=1\nlisteners=PLAINTEXT://a:2", settings: "listeners=PLAINTEXT://a:2", warning: "no effect in Sluice: port"},
		{file: "advertised.listeners=PLAINTEXT://:9092", settings: "advertised.listeners=PLAINTEXT://self:9092"},
		{file: "listeners=PLAINTEXT://a:1\nadvertised.listeners=PLAINTEXT://:2", settings: "advertised.listeners=PLAINTEXT://a:2"},
		{file: "# caf\xe9\n" + envProvider + "broker.rack=${env:ZONE}", settings: "broker.rack=west"},
		{file: "default.replication.factor=3", warning: "ONE REPLICA"},
		{file: "listeners=PLAINTEXT://:1,C://:2\ncontroller.listener.names=C\ncontroller.quorum.bootstrap.servers=localhost:2"},
		{file: "log.dirs=a", env: "KAFKA_CFG_LOG_DIRS=b KAFKA_CFG_NODE_ID=0 KAFKA_KRAFT_CLUSTER_ID=clusterclusterclusterA",
			settings: "log.dirs=b node.id=0 sluice.cluster.id=clusterclusterclusterA", warning: "log.dirs is overridden by KAFKA_CFG_LOG_DIRS"},
		{env: "KAFKA_ADVERTISED_HOST_NAME=a KAFKA_ZOOKEEPER_CONNECT=z:2181", settings: "advertised.listeners=PLAINTEXT://a:9092",
			warning: "runs as a single node"},
		{env: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1", settings: "listeners=PLAINTEXT://:9092", warning: "advertises port 1"},
		{env: "KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=password",
			settings: "listeners=SSL://:1 ssl.keystore.location=etc/kafka/secrets/a.jks ssl.keystore.password=hunter2", warning: "all interfaces"},
		{file: "controller.quorum.bootstrap.servers=other:9093\ndefault.replication.factor=3"},
		{env: "CLUSTER_ID=shop_cluster", settings: "sluice.cluster.id=knKCq2Wz5K9dLjVYZbZxLg", warning: "see the id knKCq2Wz5K9dLjVYZbZxLg"},
		{env: "KAFKA_CFG_NODE_ID=0 KAFKA_KRAFT_CLUSTER_ID=shop_cluster", settings: "sluice.cluster.id=knKCq2Wz5K9dLjVYZbZxLg", warning: "shop_cluster"},
		{env: "KAFKA_JMX_PORT=9101 JMX_PORT=9101", warning: "ignoring JMX_PORT, KAFKA_JMX_PORT: Sluice has no JMX"},
		{env: "KAFKA_OPTS=-javaagent:/jmx.jar=7071:/kafka.yml", warning: "/metrics on sluice.http.listeners"},
		{env: "KAFKA_OPTS=-Dzookeeper.sasl.client=false", warning: "ignoring options in KAFKA_OPTS"},
		{env: "KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf JAVA_TOOL_OPTIONS=-Xmx1g"},
		{env: "KAFKA_HEAP_OPTS=-Xmx1g", warning: "sluice.memory.limit.bytes"},
		{env: "KAFKA_LOG4J_ROOT_LOGLEVEL=WARN", warning: "log levels"},
		{env: "KAFKA_PORT=tcp://a:1", settings: "listeners=PLAINTEXT://127.0.0.1:9092"},
		{file: "port=7000", settings: "listeners=PLAINTEXT://127.0.0.1:7000"},
		{file: "port=7000\nadvertised.host.name=a", settings: "listeners=PLAINTEXT://:7000"},
		{file: "port=7000\nsluice.seeds=a:7001,b:7001", settings: "listeners=PLAINTEXT://:7000"},
		{env: "KAFKA_ADVERTISED_LISTENERS=A://localhost:1,B://localhost:2 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:PLAINTEXT",
			settings: "listeners=A://127.0.0.1:1,B://127.0.0.1:2"},
	} {
		got, err := load(t, c.file, c.env)
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		for setting := range strings.FieldsSeq(c.settings) {
			if key, want, _ := strings.Cut(setting, "="); got.Static.Get(key) != want {
				t.Errorf("%+v: %s=%s", c, key, got.Static.Get(key))
			}
		}
		if !strings.Contains(fmt.Sprint(got.Warnings), c.warning) || c.warning == "" && len(got.Warnings) > 0 {
			t.Errorf("%+v: warnings %v", c, got.Warnings)
		}
	}
}

func TestRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "bitnami/kafka/file", "")
	for _, c := range []struct{ file, env, want string }{
		{file: "zookeeper.connect=z:2181\nmin.insync.replicas=2", want: "set sluice.seeds"},
		{file: "log.dirs=${env:DIR}", want: "config.providers=env"},
		{file: "log.dirs=~/data", want: "placeholder"},
		{file: "broker.rack={{ zone }}", want: "placeholder"},
		{file: "log.dirs=", want: "is empty"},
		{file: `log.dirs="data"`, want: "literally"},
		{file: "log.dir=data # SSD", want: "literally"},
		{file: `log.dirs=C:\kafka`, want: "literally"},
		{file: "Listener=PLAINTEXT://a:1", want: "write it as listeners"},
		{file: "node.id=1\n\ufeffssl.client.auth=required", want: "write it as ssl.client.auth"},
		{file: "export KAFKA_LOG_DIRS=data", want: "instead of properties"},
		{file: "advertised.listeners=SSL://a:1", want: "set listeners=SSL://:1"},
		{env: "KAFKA_CFG_LISTENERS=SSL://a:1", want: "ssl.keystore"},
		{env: "KAFKA_CFG_LISTENERS=SSL://a:1 KAFKA_CFG_SSL_KEYSTORE_LOCATION=a.jks", want: "KAFKA_TLS_CLIENT_AUTH"},
		{env: "KAFKA_CFG_LISTENERS=PLAINTEXT://a:1", want: "set KAFKA_LOG_DIRS"},
		{env: "KAFKA_SSL_KEY_CREDENTIALS=absent", want: "KAFKA_SSL_KEY_PASSWORD"},
		{file: "create.topic.policy.class.name=a", want: "create.topic.policy.class.name"},
		{env: "KAFKA_ALTER_CONFIG_POLICY_CLASS_NAME=a", want: "KAFKA_ALTER_CONFIG_POLICY_CLASS_NAME"},
		{env: "KAFKA_BROKER_ID_COMMAND=hostname", want: "KAFKA_NODE_ID"},
		{env: "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS_COMMAND=a", want: "set KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"},
		{env: "KAFKA_MOUNTED_CONF_DIR=/bitnami/kafka", want: "/bitnami/kafka/config"},
		{env: "RACK_COMMAND=hostname", want: "KAFKA_BROKER_RACK"},
	} {
		if _, err := load(t, c.file, c.env); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestDataOfAnEarlierReleaseKeepsStarting(t *testing.T) {
	t.Setenv("DIR", "new")
	for _, c := range []struct{ file, env, dir string }{
		{env: "KAFKA_CFG_LOG_DIRS=new KAFKA_CFG_LOG_RETENTION_HOURS=1", dir: "default"},
		{env: "KAFKA_CFG_LISTENERS=SSL://a:1", dir: "default"},
		{file: "zookeeper.connect=z:2181\nmin.insync.replicas=2\nlog.dirs=data", dir: "data"},
		{file: `log.dirs="data"`, dir: `"data"`},
		{file: envProvider + "log.dirs=${env:DIR}", dir: "${env:DIR}"},
	} {
		t.Chdir(t.TempDir())
		write(t, filepath.Join(c.dir, "sluice.format"), "")
		if err := Mark(c.dir, false); err != nil {
			t.Fatal(err)
		}
		got, err := load(t, c.file, c.env)
		if err != nil || got.Dir != c.dir || got.Static.Get("log.retention.hours") != "168" ||
			!strings.Contains(fmt.Sprint(got.Warnings), "ACTION REQUIRED") {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestInvalidApplyFileStopsOnlyANewBroker(t *testing.T) {
	t.Chdir(t.TempDir())
	const settings = "log.dirs=data\nsluice.apply.file=cluster.yaml"
	write(t, "cluster.yaml", "topics: [")
	if _, err := load(t, settings, ""); err == nil {
		t.Error("a broker without data accepts the file")
	}
	write(t, filepath.Join("data", "sluice.format"), "")
	if got, err := load(t, settings, ""); err != nil || !strings.Contains(fmt.Sprint(got.Warnings), "cluster.yaml") {
		t.Errorf("with data: got %+v, %v", got.Warnings, err)
	}
}

func TestMisspeltRestrictions(t *testing.T) {
	const base = "listeners=OUTSIDE://a:1\nlistener.security.protocol.map=OUTSIDE:SASL_SSL,LATER:SSL\n" +
		"ssl.keystore.location=a.pem\nssl.truststore.location=ca.pem\n"
	for setting, rejected := range map[string]bool{
		"listener.name.OUTSIDE.ssl.client.auth=required":                       true,
		"listener.name.outsied.ssl.client.auth=required":                       true,
		"listener.name.outside.ssl.client.auht=required":                       true,
		"listeners.name.outside.ssl.client.auth=required":                      true,
		"listener.name.outside.plain.ssl.client.auth=required":                 true,
		"listener.name.outside.oauth.sasl.oauthbearer.expected.audience=kafka": true,
		"listener.name.outside.sluice.http.read.only=true":                     true,
		"ssl.client.authentication=required":                                   true,
		"authoriser.class.name=kafka.security.authorizer.AclAuthorizer":        true,
		"sluice.http.readonly=true":                                            true,
		"KAFKA_SSL_CLIENT_AUHT=required":                                       true,
		"listener.name.outside.ssl.client.auth=required":                       false,
		"listener.name.OUTSIDE.ssl.client.auth=none":                           false,
		"listener.name.later.ssl.client.auth=required":                         false,
		"listener.name.outside.plain.connections.max.reauth.ms=1000":           false,
		"confluent.metrics.reporter.ssl.truststore.location=ca.pem":            false,
		"listeners.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT":              false,
		"log.retention.huors=1":                                                false,
	} {
		t.Chdir(t.TempDir())
		file, env := base+setting, ""
		if strings.HasPrefix(setting, "KAFKA_") {
			file, env = base, setting
		}
		if _, err := load(t, file, env); (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "would restrict access") {
			t.Errorf("%s on a new directory: got %v", setting, err)
		}
		write(t, "default/"+MarkerFile, "")
		write(t, "default/sluice.format", "")
		if got, err := load(t, file, env); err != nil || strings.Contains(fmt.Sprint(got.Warnings), "ACTION REQUIRED") != rejected {
			t.Errorf("%s on a directory with data: got %v, %v", setting, got.Warnings, err)
		}
	}
	lint := Input{
		Layers: []config.Layer{{Name: "file", Values: map[string]string{"sluice.http.readonly": "true"}}},
		Getenv: func(string) string { return "" }, Dir: "default", Lint: true,
	}
	if _, err := Load(lint); err == nil {
		t.Error("lint accepts a misspelt restriction on a directory with data")
	}
}

func TestNewDirectoryNeverFallsBackToPlaintext(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := Mark("default", false); err != nil {
		t.Fatal(err)
	}
	write(t, "default/sluice.format", "")
	if got, err := load(t, "", "KAFKA_CFG_LISTENERS=SSL://a:1"); err == nil {
		t.Errorf("started on %s without a keystore", got.Static.Get("listeners"))
	}
}

func TestLiteralReadingWarnsOfOneReplica(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "default/sluice.format", "")
	got, err := load(t, "default.replication.factor=3", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1")
	if err != nil || !strings.Contains(fmt.Sprint(got.Warnings), "ONE REPLICA") {
		t.Errorf("got %v, %v", got.Warnings, err)
	}
}

func TestFactorTwoWarnsBelowLevel10(t *testing.T) {
	t.Chdir(t.TempDir())
	for format, want := range map[string]bool{"": false, "version: 9\n": true, "version: 10\n": false} {
		write(t, "default/sluice.format", format)
		result, err := load(t, "sluice.seeds=localhost:9093\noffsets.topic.replication.factor=2", "")
		warned := false
		for _, w := range result.Warnings {
			warned = warned || strings.Contains(w.Text, "ONE REPLICA")
		}
		if err != nil || warned != want {
			t.Errorf("%q: %v, %v", format, result.Warnings, err)
		}
	}
}
