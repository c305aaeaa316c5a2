package startup

import (
	"fmt"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/config"
)

const ownDir = "./var/lib/sluice"

// container describes a container of one of the images. Its root is the working directory.
type container struct {
	development bool
	env         string
	// mounts are mount points, optionally with ":ro", ":tmpfs" or ":/SOURCE".
	mounts string
	// files are paths, optionally with "=CONTENT".
	files string
}

func (c container) create(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, "."+imageDefaultsFile, "sluice.http.listeners=:8080")
	if c.development {
		write(t, "."+developmentFile, "")
	}

	for file := range strings.FieldsSeq(c.files) {
		name, content, _ := strings.Cut(file, "=")
		write(t, "."+name, content)
	}
}

func (c container) load(own map[string]string) (Result, error) {
	table := mounts.Table{{ID: 1, Mountpoint: "/", Options: "rw"}}
	for i, text := range strings.Fields(c.mounts) {
		point, kind, _ := strings.Cut(text, ":")
		m := &mounts.Mount{ID: i + 2, Parent: 1, Mountpoint: point, Options: "rw,relatime", FSType: kind}
		if kind == "ro" {
			m.Options = "ro,relatime"
		} else if path.IsAbs(kind) {
			m.Root = kind
		}
		table = append(table, m)
	}

	environ, variables := strings.Fields(c.env), map[string]string{}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		variables[name] = value
	}
	return Load(Input{
		Layers:     []config.Layer{{Name: "server.properties", Values: own}, {Name: Environment, Values: config.FromEnv(environ)}},
		Getenv:     func(name string) string { return variables[name] },
		DefaultDir: ownDir, Hostname: "self", Root: ".", Starts: true,
		readMounts: func() mounts.Table { return table },
	})
}

// data returns the files of a directory that release 0.10 has written.
func data(dir string) string { return fmt.Sprintf(" %[1]s/sluice.format %[1]s/%s ", dir, MarkerFile) }

// cleaned returns what a cleaner of old files leaves of a directory, apart from segments.
func cleaned(dir string) string { return " " + dir + "/journal/0000000000000001.wal=SLUICEWJ " }

func kafkaData(dir string) string {
	return fmt.Sprintf(" %[1]s/meta.properties %[1]s/orders-0/0.log ", dir)
}

func TestDataDirectoryInAnImage(t *testing.T) {
	const own, usual = "/var/lib/sluice", "/var/lib/kafka/data"
	for name, c := range map[string]struct {
		container
		dir, refusal string
	}{
		"no volume":              {container{env: "KAFKA_LISTENERS=PLAINTEXT://:9092", files: usual + "/.keep"}, own, ""},
		"the usual volume":       {container{mounts: usual}, usual, ""},
		"its parent":             {container{mounts: "/var/lib/kafka"}, usual, ""},
		"Bitnami's":              {container{mounts: "/bitnami/kafka"}, "/bitnami/kafka/data", ""},
		"Bitnami's parent":       {container{mounts: "/bitnami", files: "/bitnami/zookeeper/data/myid"}, "/bitnami/kafka/data", ""},
		"only Bitnami's files":   {container{mounts: "/bitnami/kafka/config"}, own, ""},
		"the sample's":           {container{mounts: "/tmp/kraft-combined-logs"}, "/tmp/kraft-combined-logs", ""},
		"all of /tmp":            {container{mounts: "/tmp"}, own, ""},
		"memory":                 {container{mounts: usual + ":tmpfs"}, own, ""},
		"a setting":              {container{mounts: usual, env: "KAFKA_LOG_DIRS=" + ownDir}, own, ""},
		"own data":               {container{mounts: usual, files: data(own)}, own, ""},
		"own data and more":      {container{mounts: usual, files: data(own) + data(usual)}, own, ""},
		"own data and Kafka's":   {container{mounts: usual, files: data(own) + kafkaData(usual)}, own, ""},
		"data at a volume's top": {container{mounts: "/bitnami/kafka", files: data("/bitnami/kafka")}, "/bitnami/kafka", ""},
		"cleaned own data":       {container{mounts: usual, files: cleaned(own)}, own, ""},
		"cleaned data":           {container{mounts: "/kafka", files: cleaned("/kafka") + kafkaData("/kafka")}, "/kafka", ""},
		"data beside Kafka's": {
			container{mounts: "/bitnami", files: data("/bitnami/kafka/new") + kafkaData("/bitnami/kafka/data")}, "/bitnami/kafka/new", "",
		},
		"data in the second volume":  {container{mounts: usual + " /kafka", files: data("/kafka")}, "/kafka", ""},
		"data in a read-only volume": {container{mounts: usual + ":ro", files: data(usual)}, usual, ""},
		"Kafka's data, read-only":    {container{mounts: usual + ":ro", files: kafkaData(usual)}, own, ""},
		"data in two volumes":        {container{mounts: usual + " /kafka", files: data(usual) + data("/kafka")}, "", "set KAFKA_LOG_DIRS to the one"},
		"imported data, and another directory in Kafka's file": {
			container{files: data(own) + own + "/" + ImageMarkerFile + " /mnt/shared/config/server.properties=log.dirs=." + usual}, "", "holds this broker's data",
		},
		"new own data and more": {
			container{mounts: usual, files: data(own) + own + "/" + ImageMarkerFile + data(usual)}, "", "set KAFKA_LOG_DIRS to the one",
		},
		"Kafka's data":          {container{mounts: usual, files: kafkaData(usual)}, "", "mount a new volume"},
		"Kafka's data, further": {container{mounts: "/kafka", files: kafkaData("/kafka/kafka-logs-1")}, "", "mount a new volume"},
		"Kafka's data, named":   {container{env: "KAFKA_LOG_DIRS=./data", files: kafkaData("/data")}, "", "mount a new volume"},
	} {
		t.Run(name, func(t *testing.T) {
			c.create(t)
			got, err := c.load(nil)
			sameDir := path.Join("/", got.Dir) == path.Join("/", c.dir)
			if !sameDir || (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got %q and %v, want %q and %q", got.Dir, err, c.dir, c.refusal)
			}
		})
	}
}

func TestOwnVolumeComesBeforeKafkas(t *testing.T) {
	const own, usual, copied = "/var/lib/sluice", "/var/lib/kafka/data", os.ModeSticky | 0o777
	id := strings.Repeat("0f", 32)
	for name, c := range map[string]struct {
		source     string
		mode       os.FileMode
		files, dir string
	}{
		"a named volume":          {"/volumes/data/_data", copied, "", own},
		"a directory of the host": {"/srv/data", 0o755, "", own},
		"beside Kafka's data":     {"/volumes/data/_data", copied, kafkaData(usual), own},
		"beside Sluice's data":    {"/volumes/data/_data", copied, data(usual), usual},
		"an anonymous volume":     {"/volumes/" + id + "/_data", 0o750, "", usual},
		"containerd's volume":     {"/containers/" + id + "/volumes/" + id, 0o755, "", usual},
		"another engine's volume": {"/unknown", copied, "", usual},
		"an emptyDir":             {"/pods/1/volumes/kubernetes.io~empty-dir/data", 0o777, "", usual},
		"memory":                  {"tmpfs", 0o755, "", usual},
	} {
		t.Run(name, func(t *testing.T) {
			box := container{mounts: usual + " " + own + ":" + c.source, files: own + "/.keep " + c.files}
			box.create(t)
			if err := os.Chmod(ownDir, c.mode); err != nil {
				t.Fatal(err)
			}

			if got, err := box.load(nil); err != nil || path.Join("/", got.Dir) != c.dir {
				t.Errorf("got %q and %v, want %q", got.Dir, err, c.dir)
			}
		})
	}
}

func TestSettingsInAnImage(t *testing.T) {
	const (
		mounted = " /mnt/shared/config/server.properties=num.partitions=7 "
		sasl    = "KAFKA_CFG_LISTENERS=A://:9092,B://:9094 KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT "
		users   = sasl + "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=x,y "
		plainA  = "listener.name.a.plain.sasl.jaas.config"
		plainB  = "listener.name.b.plain.sasl.jaas.config"
		certs   = " /opt/bitnami/kafka/config/certs/kafka."
		derived = "KAFKA_ZOOKEEPER_CONNECT=z:2181 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092"
	)
	type settings = map[string]string
	for name, c := range map[string]struct {
		container
		own, want settings // A wanted value is a part of the setting, and an empty one requires that it is unset.
		says      string
	}{
		"the HTTP port":         {own: settings{"listeners": "PLAINTEXT://:1"}, want: settings{"sluice.http.listeners": ":8080"}},
		"another HTTP port":     {own: settings{"sluice.http.listeners": "127.0.0.1:1"}, want: settings{"sluice.http.listeners": "127.0.0.1:1"}},
		"Kafka's file":          {container: container{files: mounted}, want: settings{"num.partitions": "7"}},
		"a variable over it":    {container: container{files: mounted, env: "KAFKA_NUM_PARTITIONS=2"}, want: settings{"num.partitions": "2"}},
		"an own file":           {container: container{files: mounted}, own: settings{"node.id": "3"}, want: settings{"num.partitions": ""}},
		"earlier data":          {container: container{files: mounted + data("/var/lib/sluice")}, want: settings{"num.partitions": ""}, says: "is not read"},
		"a directory as a file": {container: container{files: "/etc/kafka/kafka.properties/x"}, says: "is a directory"},

		"Confluent's port": {container: container{env: derived, development: true}, want: settings{"listeners": "://:29092"}},
		"a forwarded port": {container: container{env: derived}, want: settings{"listeners": ""}, says: "advertises port 29092"},
		"Bitnami's controller": {
			container: container{env: "KAFKA_CFG_PROCESS_ROLES=broker,controller KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093"},
			want:      settings{"controller.listener.names": "CONTROLLER"},
		},
		"Bitnami's users": {container: container{env: users}, want: settings{
			plainB: `user_a="x" user_b="y";`, "sluice.bootstrap.scram": `SCRAM-SHA-512=[name="b",password="y"]`,
		}},
		"a client listener": {
			container: container{env: users + "KAFKA_CLIENT_LISTENER_NAME=A"}, want: settings{plainA: "user_a", plainB: "user_a"}, says: "limits nothing",
		},
		"the inter-broker user": {
			container: container{env: users + "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=B KAFKA_INTER_BROKER_USER=i KAFKA_INTER_BROKER_PASSWORD=z"},
			want:      settings{plainA: `user_b="y";`, plainB: `user_b="y" user_i="z";`},
		},
		"a listener with an underscore": {
			container: container{env: "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS=x " +
				"KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=own"},
			want: settings{"listener.name.sasl_plaintext.plain.sasl.jaas.config": "own"}, says: "SASL_PLAINTEXT, is overridden",
		},
		"a listener named SASL": {
			container: container{env: "KAFKA_CFG_LISTENER_NAME_SASL_SSL_KEYSTORE_LOCATION=a"}, want: settings{"listener.name.sasl.ssl.keystore.location": "a"},
		},
		"Bitnami's file variables": {
			container: container{
				env:   "KAFKA_CFG_LISTENERS=SSL://:9092 KAFKA_TLS_TRUSTSTORE_FILE=/trust KAFKA_CERTIFICATE_PASSWORD_FILE=/secret",
				files: certs + "keystore.jks /trust /secret=z",
			},
			want: settings{"ssl.truststore.location": "/trust", "ssl.keystore.password": "z"},
		},
		"a mounted truststore": {
			container: container{env: "KAFKA_CFG_LISTENERS=SSL://:9092 KAFKA_TLS_TRUSTSTORE_FILE=/trust", files: certs + "keystore.jks /trust" + certs + "truststore.jks"},
			want:      settings{"ssl.truststore.location": "truststore.jks"}, says: "KAFKA_TLS_TRUSTSTORE_FILE is overridden",
		},
		"a leftover among other variables": {
			container: container{env: "KAFKA_NODE_ID=1 KAFKA_NUM_PARTITIONS=2 KAFKA_CFG_LOG_RETENTION_HOURS=1"},
			want:      settings{"log.retention.hours": "1"}, says: "KAFKA_CFG_LOG_RETENTION_HOURS applies here",
		},
		"a leftover beside Bitnami's file": {
			container: container{env: "KAFKA_CFG_LOG_RETENTION_HOURS=1", files: bitnamiMountedFile + "=node.id=1"},
			want:      settings{"log.retention.hours": "1"}, says: "Bitnami's image ignores it",
		},
		"a variable over Bitnami's file": {
			container: container{env: "KAFKA_CFG_LOG_RETENTION_HOURS=1", files: bitnamiMountedFile + "=log.retention.hours=8760"},
			want:      settings{"log.retention.hours": "1"}, says: "hours=8760 is overridden by KAFKA_CFG_LOG_RETENTION_HOURS=1",
		},
		"escapes that are kept": {
			container: container{env: `KAFKA_SSL_KEY_PASSWORD=a\\b`}, want: settings{"ssl.key.password": `a\\b`}, says: "has backslashes",
		},
		"brokers of a ZooKeeper cluster": {
			container: container{env: "KAFKA_ZOOKEEPER_CONNECT=z:1 KAFKA_MIN_INSYNC_REPLICAS=2 KAFKA_LISTENERS=PLAINTEXT://:9393 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k1:9393"},
			says:      "KAFKA_SLUICE_SEEDS=k1:9394,HOST2:9394,HOST3:9394 (all brokers), KAFKA_SLUICE_PEER_LISTENER=PLAINTEXT://:9394",
		},
		"the inter-broker user's default name": {
			container: container{env: users + "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=A KAFKA_INTER_BROKER_PASSWORD=z"},
			want:      settings{plainA: `user_user="z"`},
		},
		"users of earlier data": {
			container: container{env: users, files: data("/var/lib/sluice")}, want: settings{plainA: "", "sluice.bootstrap.scram": ""},
			says: "creates no users",
		},
		"a missing password":         {container: container{env: users + "KAFKA_CLIENT_PASSWORDS=x"}, says: "give each user one password"},
		"a quote in a password":      {container: container{env: users + `KAFKA_CLIENT_PASSWORDS=x,"`}, says: "cannot contain quotes"},
		"no default user":            {container: container{env: sasl}, want: settings{plainA: "", "sluice.bootstrap.scram": ""}},
		"the default in development": {container: container{env: sasl, development: true}, want: settings{plainA: "user_user"}, says: "default user"},
		"a password in a file": {
			container: container{env: sasl + "KAFKA_CLIENT_PASSWORDS_FILE=/secret", development: true, files: "/secret=z"},
			want:      settings{plainA: `user_user="z";`},
		},
		"a missing password file": {container: container{env: sasl + "KAFKA_CLIENT_PASSWORDS_FILE=/secret", development: true}, says: "no such file"},
		"an empty password file": {
			container: container{env: sasl + "KAFKA_CLIENT_PASSWORDS_FILE=/secret", development: true, files: "/secret"}, says: "is empty",
		},
		"a missing password beside own users": {
			container: container{env: sasl + "KAFKA_CLIENT_USERS=a", files: "/opt/bitnami/kafka/config/kafka_jaas.conf"},
			want:      settings{"sluice.bootstrap.scram": ""}, says: "are not created",
		},
		"Bitnami's JAAS file": {
			container: container{env: sasl, development: true, files: "/opt/bitnami/kafka/config/kafka_jaas.conf"},
			want:      settings{jaasFileKey: "kafka_jaas.conf", plainA: "", "sluice.bootstrap.scram": ""},
		},
		"Bitnami's stores": {
			container: container{env: "KAFKA_CFG_LISTENERS=SSL://:9092", files: certs + "keystore.jks" + certs + "truststore.jks"},
			want:      settings{"ssl.keystore.location": "keystore.jks", "ssl.truststore.location": "truststore.jks", "ssl.client.auth": "required"},
		},
		"Bitnami's PEM files": {
			container: container{env: "KAFKA_CFG_LISTENERS=SSL://:9092 KAFKA_TLS_CLIENT_AUTH=none", files: certs + "keystore.key=k" + certs + "keystore.pem=c"},
			want:      settings{"ssl.keystore.key": "k", "ssl.keystore.certificate.chain": "c", "ssl.client.auth": "none"},
		},
		"Bitnami's hooks": {container: container{env: "KAFKA_CFG_NODE_ID=0", development: true, files: bitnamiHooks + "/a.sh"}, says: "are not run"},
	} {
		t.Run(name, func(t *testing.T) {
			c.create(t)
			got, err := c.load(c.own)
			if said := fmt.Sprint(got.Warnings, err); (err == nil) != (c.want != nil) || !strings.Contains(said, c.says) {
				t.Fatalf("got %s", said)
			}

			for key, want := range c.want {
				if value, _, _ := got.Static.Lookup(key); !strings.Contains(value, want) || (want == "" && value != "") {
					t.Errorf("%s=%s, want %q", key, value, want)
				}
			}
		})
	}
}

func TestImageRulesOutliveTheFirstStart(t *testing.T) {
	c := container{files: "/mnt/shared/config/server.properties=num.partitions=7"}
	c.create(t)
	const id = "clusterclusterclusterA"
	expect := func(wantID string) {
		t.Helper()
		got, err := c.load(nil)
		if err != nil || got.Static.Get("sluice.cluster.id") != wantID || got.Static.Get("num.partitions") != "7" {
			t.Fatalf("got %+v, %v", got, err)
		}
	}

	if formatted, err := Format(ownDir, map[string]string{"sluice.cluster.id": id}); !formatted || err != nil {
		t.Fatal(formatted, err)
	}
	if info, err := os.Stat(ownDir + "/" + formatFile); err != nil || info.Mode()&0o007 != 0 {
		t.Fatalf("the file with the passwords: %v, %v", info, err)
	}
	expect(id)

	write(t, ownDir+"/sluice.format", "") // The first start has crashed.
	expect(id)

	if err := FinishFormat(ownDir); err != nil {
		t.Fatal(err)
	}
	if formatted, err := Format(ownDir, map[string]string{"sluice.cluster.id": "another"}); formatted || err != nil {
		t.Fatal(formatted, err)
	}
	expect("")
}
