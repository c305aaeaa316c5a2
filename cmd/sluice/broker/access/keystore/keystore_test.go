package keystore

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func fixture(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Fatalf("error is %v, want %q", err, text)
	}
}

func keystoreOf(name string) config.TLS {
	return config.TLS{KeystoreFile: "testdata/" + name, KeystorePassword: "store-pass", KeyPassword: "key-pass", ClientAuth: "none"}
}

// handshake connects a client to a server on loopback and returns the errors of both.
func handshake(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	wantError(t, err, "")
	defer func() { _ = l.Close() }()
	served := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			_, err = tls.Server(conn, server).Write([]byte{1})
			_ = conn.Close()
		}
		served <- err
	}()
	conn, err := tls.Dial("tcp", l.Addr().String(), client)
	if err == nil {
		_, err = conn.Read(make([]byte, 1)) // This also receives session tickets.
		_ = conn.Close()
	}
	return errors.Join(err, <-served)
}

func TestKeystoreFormats(t *testing.T) {
	client, err := ClientConfig(map[string]string{"ssl.truststore.location": "testdata/ca.pem "})
	wantError(t, err, "")
	for _, name := range []string{
		"keytool.jks", "combined-pkcs12.jks", "openssl.p12", "openssl-legacy.p12",
		"req-reversed.pem", "pkcs8-aes.pem", "pkcs8-3des.pem", "traditional.pem", "bag-attributes.pem",
	} {
		t.Run(name, func(t *testing.T) {
			settings := keystoreOf(name)
			source, err := NewSource(settings)
			wantError(t, err, "")
			wantError(t, handshake(t, source.ServerConfig(), ForHost(client, "localhost")), "")
			if n := len(source.Material().Pairs[0].Certificate); n != 2 {
				t.Errorf("the chain has %d certificates, want 2", n)
			}
			for _, wrong := range []string{"", "other"} {
				settings.KeyPassword, settings.KeystorePassword = wrong, wrong
				_, err = Load(settings)
				wantError(t, err, ".password is wrong")
			}
		})
	}
}

// A shell that writes a secret to a file can append a line break, which Java ignores.
func TestJKSWithoutAPasswordMayHaveTrailingBytes(t *testing.T) {
	data, err := os.ReadFile("testdata/trust.jks")
	wantError(t, err, "")
	store, err := openJKS(append(data, '\n'), "", "ssl.truststore.password")
	wantError(t, err, "")
	if got := store.Aliases(); len(got) != 1 {
		t.Errorf("the entries are %v, want one", got)
	}
}

func TestTruststoreFormats(t *testing.T) {
	for _, c := range []struct{ file, password, trusted, err string }{
		{"trust.jks", "store-pass", "ca", ""},
		{"trust.jks", "", "ca", ""},
		{"trust.jks", "other", "", "ssl.truststore.password is wrong"},
		{"trust.p12", "store-pass", "ca", ""},
		{"trust.p12", "", "", "ssl.truststore.password is wrong"},
		{"combined-pkcs12.jks", "store-pass", "ca localhost", ""},
		// The issuer in a key's chain is not a trusted entry.
		{"keytool.jks", "store-pass", "localhost", ""},
		{"openssl.p12", "store-pass", "localhost", ""},
	} {
		m, err := Load(config.TLS{TruststoreFile: "testdata/" + c.file, TruststorePassword: c.password})
		if wantError(t, err, c.err); err != nil {
			continue
		}
		var names []string
		for _, cert := range m.Trusted {
			names = append(names, cert.Subject.CommonName)
		}
		if got := strings.Join(names, " "); got != c.trusted {
			t.Errorf("%s trusts %q, want %q", c.file, got, c.trusted)
		}
	}
}

func TestInlinePEM(t *testing.T) {
	for _, lineBreak := range []string{"", " ", `\n`, "\r\n", "\r", "\n    "} {
		text := "\ufeff" + strings.ReplaceAll(fixture(t, "pkcs8-3des.pem"), "\n", lineBreak)
		m, err := Load(config.TLS{Key: text, Chain: text, Trust: text, KeyPassword: "key-pass"})
		if err != nil || len(m.Pairs) != 1 || len(m.Trusted) != 2 {
			t.Errorf("line break %q: %v", lineBreak, err)
		}
	}
}

func TestPEMInUTF16(t *testing.T) {
	text := "\xff\xfe" + strings.Join(strings.Split(fixture(t, "pkcs8-3des.pem"), ""), "\x00") + "\x00"
	m, err := Load(config.TLS{Key: text, Chain: text, Trust: text, KeyPassword: "key-pass"})
	if err != nil || len(m.Pairs) != 1 || len(m.Trusted) != 2 {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestInvalidStores(t *testing.T) {
	ca := testcert.NewCA(t)
	trust := string(ca.PEM)
	for want, settings := range map[string]config.TLS{
		"no such file":           keystoreOf("missing"),
		"not a regular file":     keystoreOf(""),
		"no private key":         keystoreOf("trust.jks"),
		"private key missing":    keystoreOf("trust.p12"),
		"-v2 aes-256-cbc":        keystoreOf("pkcs8-md5.pem"),
		"unknown format":         {Trust: "# " + strings.ReplaceAll(trust, "\n", "\n# ")},
		"block 2 has no END":     {Trust: trust + trust[:100]},
		"no certificate matches": {Key: string(ca.Issue(t, "a").KeyPEM), Chain: trust},
	} {
		_, err := Load(settings)
		wantError(t, err, want)
	}
}

func TestServerVerification(t *testing.T) {
	ca := testcert.NewCA(t)
	withNames := config.TLS{KeystoreFile: ca.Issue(t, "broker").File, ClientAuth: "none"}
	for _, c := range []struct {
		server                      config.TLS
		trust, host, algorithm, err string
	}{
		{keystoreOf("keytool.jks"), "testdata/ca.pem", "other", "https", "not other"},
		{withNames, ca.File, "broker", "https", "not broker"}, // DNS names take precedence over the common name.
		{withNames, ca.File, "127.0.0.1", "https", ""},
		{withNames, ca.File, "other", "", ""},
		{withNames, "testdata/ca.pem", "localhost", "", "unknown authority"},
	} {
		source, err := NewSource(c.server)
		wantError(t, err, "")
		client, err := ClientConfig(map[string]string{"ssl.ca.location": c.trust, "ssl.endpoint.identification.algorithm": c.algorithm})
		wantError(t, err, "")
		wantError(t, handshake(t, source.ServerConfig(), ForHost(client, c.host)), c.err)
	}
}

func TestRefresh(t *testing.T) {
	ca := testcert.NewCA(t)
	settings := config.TLS{KeystoreFile: ca.Issue(t, "broker").File, TruststoreFile: ca.File, ClientAuth: "required"}
	source, err := NewSource(settings)
	wantError(t, err, "")
	server, client := source.ServerConfig(), ca.Client(ca.Issue(t, "alice"))
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	if reloaded, err := source.Refresh(settings, false); reloaded || err != nil {
		t.Fatalf("unchanged files: reloaded %v, %v", reloaded, err)
	}

	wantError(t, os.Truncate(ca.File, 0), "")
	_, err = source.Refresh(settings, false)
	wantError(t, err, "empty")
	wantError(t, handshake(t, server, client), "")

	wantError(t, os.Rename(testcert.NewCA(t).File, ca.File), "")
	_, err = source.Refresh(settings, false)
	wantError(t, err, "")
	wantError(t, handshake(t, server, client), "certificate")
}

func TestSecretDirectory(t *testing.T) {
	ca, settings := testcert.NewCA(t), config.TLS{KeystoreFile: t.TempDir(), ClientAuth: "none"}
	issue := func(name string, files ...string) {
		pem, err := os.ReadFile(ca.Issue(t, name).File)
		wantError(t, err, "")
		for _, file := range files {
			wantError(t, os.WriteFile(filepath.Join(settings.KeystoreFile, "new"), pem, 0o600), "")
			wantError(t, os.Rename(filepath.Join(settings.KeystoreFile, "new"), filepath.Join(settings.KeystoreFile, file)), "")
		}
	}
	issue("first", "tls.key", "tls.crt")
	source, err := NewSource(settings)
	wantError(t, err, "")
	issue("half", "tls.crt")
	_, err = source.Refresh(settings, false)
	wantError(t, err, "no certificate matches")
	issue("renewed", "tls.key", "tls.crt")
	_, err = source.Refresh(settings, false)
	wantError(t, err, "")
	if name := source.Material().Pairs[0].Leaf.Subject.CommonName; name != "renewed" {
		t.Errorf("the certificate is for %s", name)
	}
}

func FuzzPEM(f *testing.F) {
	for _, name := range []string{"pkcs8-aes.pem", "pkcs8-3des.pem", "traditional.pem"} {
		text := []byte(fixture(f, name))
		block, _ := pem.Decode(text)
		f.Add(text)
		f.Add(block.Bytes)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = pemPairs(data, data, "key-pass")
		_, _ = decryptPKCS8(data, "key-pass")
		blocks, err := pemBlocks(pem.EncodeToMemory(&pem.Block{Type: "X", Bytes: data}))
		if err != nil || len(blocks) != 1 || string(blocks[0].Bytes) != string(data) {
			t.Fatalf("round trip: %v, %v", blocks, err)
		}
	})
}
