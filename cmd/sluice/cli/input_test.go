package cli

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

const utf8BOM = "\ufeff"

func (f *fixture) inputFile(content string) string {
	f.t.Helper()
	file := filepath.Join(f.t.TempDir(), "input")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		f.t.Fatal(err)
	}
	return file
}

func TestProduceTextFromOtherSystems(t *testing.T) {
	f := start(t)
	for topic, c := range map[string]struct{ input, warning string }{
		"crlf":  {"a:1\r\nb:2\r\n", "line 1 of the input has a carriage return (CRLF"},
		"bom":   {utf8BOM + "a:1\nb:2\n", "byte order mark"},
		"utf16": {"\xfe\xff\x00a\x00:\x001\x00\n\x00b\x00:\x002\x00\n", "byte order mark"},
		"blank": {"a:1\n\nb:2\n", "line 2 of the input is blank"},
	} {
		f.ok("", "topic", "create", topic)
		f.expectExit(0, c.warning, c.input, `produce -f %k:%v\n `+topic)
		f.ok(c.input, "produce", topic, "-K:", "--normalize")
		if got, want := f.ok("", "consume", topic, "-e", "-f", `%k:%v\n`), c.input+"a:1\nb:2\n"; got != want {
			t.Errorf("%s: got %q, want %q", topic, got, want)
		}
	}
	f.expectExit(0, "record 2 has no -K delimiter", "a,1\nb;2\n", "produce bom -K,")
	f.expectExit(0, "CSV quoting", `"a,b",1`, "produce bom -K,")
	f.expectExit(0, "is not UTF-8", "caf\xe9", "produce bom --normalize")
	f.expectExit(exitUsage, "one record per line", "", "produce bom --normalize -D ;")
}

func TestProduceLastLineWithoutNewline(t *testing.T) {
	f := start(t)
	f.ok("", "topic", "create", "t")
	f.ok("a\t1\nb\t2", "produce", "t", "-f", `%k\t%v\n`)
	f.ok("c\t3\r\nd\t4", "produce", "t", "-f", `%k\t%v\r\n`)
	f.ok("e\n5", "produce", "t", "-f", `%k\n%v\n`)
	f.expectExit(exitFailed, "unexpected EOF", "only a key", `produce t -f %k\t%v\n`)
	f.expectExit(0, "has no -K delimiter", "6", "produce t -q -K:")
	if got, want := f.ok("", "consume", "t", "-e", "-f", `%k%v `), "a1 b2 c3 d4 e5 6 "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextInputIgnoresReadBoundaries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		input := rapid.StringMatching(`\x{feff}?([aé]{0,3}(\n|\r|\r\n))*`).Draw(t, "input")
		normalized := ""
		for line := range strings.FieldsSeq(strings.TrimPrefix(input, utf8BOM)) {
			normalized += line + "\n"
		}
		for normalize, want := range map[bool]string{false: input, true: normalized} {
			e := &env{stdin: iotest.OneByteReader(bytes.NewBufferString(input)), stderr: io.Discard}
			in, err := e.textInput(&produceFlags{delim: `\n`, normalize: normalize})
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(in); err != nil || string(got) != want {
				t.Fatalf("normalize=%v: got %q, %v; want %q", normalize, got, err, want)
			}
		}
	})
}

func TestClientProperties(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders", "-b", "PLAINTEXT://"+f.addr)
		f.ok("done\n", "produce", "orders")
		cl, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.TransactionalID("open"), kgo.DefaultProduceTopic("orders"))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr()); err != nil {
			t.Fatal(err)
		}
		args := []string{"consume", "orders", "-e", "--command-config", f.inputFile("isolation.level=read_committed\ngroup.id=app\n")}
		if r := f.run("", args...); r.out != "done\n" || !strings.Contains(r.errOut, "ignoring group.id") {
			t.Errorf("read_committed: %+v", r)
		}
		if out := f.ok("", append(args, "-X", "isolation.level=read_uncommitted")...); out != "done\nopen\n" {
			t.Errorf("-X does not override the file: %q", out)
		}
		f.expectExit(exitUsage, "security.protocol", "", "topic list -X security.protocl=SSL")
		f.expectExit(exitUsage, "invalid linger.ms", "", "produce orders -X queue.buffering.max.ms=soon")
		f.expectExit(0, "because security.protocol is PLAINTEXT", "", "topic list -X sasl.username=ada")
		f.expectExit(exitUsage, "does not enable TLS", "", "topic list -b SSL://"+f.addr)
	})
}

func TestContexts(t *testing.T) {
	isolated(t, func(t *testing.T) {
		secured := start(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			`sluice.bootstrap.scram=SCRAM-SHA-256=[name=ada,password=a\tb]`, "connection.failed.authentication.delay.ms=0")
		open, f := start(t), offline(t)
		kcat := f.inputFile("metadata.broker.list=" + secured.addr + "\r\nsecurity.protocol=sasl_plaintext\r\nsasl.username=ada\r\nsasl.password=a\\tb\r\n")
		f.ok("", "context", "set", "kcat", "--command-config", kcat)
		f.ok("", "context", "set", "flags", "-b", secured.addr, "--user", "ada", "--password-file", f.inputFile(utf8BOM+"a\\tb\r\n"))
		f.ok("", "context", "use", "kcat")
		f.ok("", "topic", "create", "orders")
		f.expectExit(exitDenied, "authentication failed", "", "topic list -X pass=wrong")
		f.expectExit(exitDenied, "white space", "", "topic list --password-file "+f.inputFile("a\\tb \n"))
		if _, err := (&env{environ: f.env, globals: globals{source: propertySource{options: []string{"brokers="}}}}).clientProperties(); err == nil {
			t.Error("a context without brokers falls back to the default address")
		}
		// These would fail if the current context's login went to the other cluster.
		f.ok("", "topic", "list", "-b", open.addr)
		f.ok("", "topic", "list", "-X", "brokers="+open.addr)
		f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER="+open.addr)
		f.expectExit(0, "orders", "", "topic list --context flags")
		f.expectExit(exitNotFound, "does not exist", "", "topic list --context absent")
		f.expectExit(exitUsage, "invalid context name", "", "context delete ../kcat")
		if info, err := os.Stat(filepath.Join(f.dir, ".config/sluice/contexts/kcat.properties")); err != nil || info.Mode() != 0o600 {
			t.Errorf("context file: %v, %v", info, err)
		}
		f.ok("", "context", "delete", "kcat")
		if out := f.ok("", "context", "list", "-o", "name"); out != "flags\n" {
			t.Errorf("contexts: %q", out)
		}
	})
}

func TestTLSFailureIsNamed(t *testing.T) {
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	f := start(t)
	for addr, want := range map[string]string{untrusted.Listener.Addr().String(): "--tls-ca", f.addr: "does not use TLS"} {
		r := f.run("", "topic", "list", "-b", addr, "-X", "tls.enabled=true")
		if r.code != exitUnreachable || !strings.Contains(r.errOut, "TLS handshake") || !strings.Contains(r.errOut, want) {
			t.Errorf("want %q: %+v", want, r)
		}
	}
}

func TestLintRejectsWhatServeRejects(t *testing.T) {
	f := offline(t)
	junk, foreign := f.inputFile("junk"), t.TempDir()
	if err := os.Mkdir(filepath.Join(foreign, "orders-0"), 0o700); err != nil {
		t.Fatal(err)
	}
	for settings, want := range map[string]string{
		"listeners=SSL://127.0.0.1:0\nssl.keystore.location=" + junk: "ssl.keystore.location",
		"sluice.seeds=127.0.0.1:0\nsluice.peer.secret.file=" + junk:  "holds 4 bytes",
		"sluice.audit.log.file=" + f.dir + "/absent/audit":           "no such file",
		"log.dirs=" + junk:    "not a directory",
		"log.dirs=" + foreign: "log import",
		"broker.rack=$ZONE":   "placeholder",
	} {
		file := f.inputFile("listeners=PLAINTEXT://127.0.0.1:0\nsluice.http.listeners=\nlog.dirs=" + t.TempDir() + "\n" + settings)
		f.expectExit(exitFailed, want, "", "config lint "+file)
		if r := f.run("", "serve", file); r.code == 0 || !strings.Contains(r.errOut, want) {
			t.Errorf("serve with %q: %+v", settings, r)
		}
	}
	linked := t.TempDir()
	if err := os.Symlink(foreign, filepath.Join(linked, "orders-0")); err != nil {
		t.Fatal(err)
	}
	f.expectExit(0, "symbolic link", "", "config lint /dev/null --data "+linked)
}

func TestPortConflictsShareAnExitCode(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	addr := l.Addr().String()
	for _, setting := range []string{
		"listeners=PLAINTEXT://", "sluice.http.listeners=", "sluice.http.monitoring.listeners=", "sluice.seeds=" + addr + "\nsluice.peer.listener=",
	} {
		f := offline(t)
		f.expectExit(exitConflict, addr, "", "serve "+f.inputFile("listeners=PLAINTEXT://127.0.0.1:0\nsluice.http.listeners=\n"+setting+addr))
	}
}

func TestJAASFileFromWindows(t *testing.T) {
	f := offline(t)
	const lint = "config lint /dev/null --override listeners=SASL_PLAINTEXT://127.0.0.1:0 --override sasl.enabled.mechanisms=PLAIN " +
		"--override sluice.sasl.jaas.file="
	const jaas = "KafkaServer {\norg.apache.kafka.common.security.plain.PlainLoginModule required user_ada=\"secret\";\n};\n"
	for _, saved := range savedForms(t, jaas) {
		f.expectExit(0, "no errors", "", lint+f.inputFile(saved))
	}
	f.expectExit(exitFailed, "UTF-16", "", lint+f.inputFile("K\x00a\x00"))
}
