package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadFile returns the configuration of a properties file, and its warnings and error as one text.
func loadFile(t *testing.T, file string) (*Static, string) {
	t.Helper()
	values, err := ParseProperties(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	s, warnings, err := NewStatic(Layer{Name: "file", Values: values})
	if len(warnings) == 0 && err == nil {
		return s, ""
	}
	return s, fmt.Sprint(warnings, err)
}

func TestUnenforcedSettingsAreReported(t *testing.T) {
	const base = "listeners=SSL://:9093,PLAINTEXT://:9092\nssl.keystore.location=/k\nssl.truststore.location=/t\n"
	for _, c := range [][2]string{
		{"listener.name.ssl.ssl.client.auth=required", ""},
		{"listener.name.SSL.ssl.client.auth=required", "as listener.name.ssl.ssl.client.auth"},
		{"listener.name.sll.ssl.client.auth=required", "there is no listener SLL"},
		{"listener.name.ssl.plain.ssl.client.auth=required", "as listener.name.ssl.ssl.client.auth"},
		{"listener.name.plaintext.ssl.client.auth=required", "does not accept TLS"},
		{"listener.name.ssl.connections.max.idle.ms=1", "cannot be set per listener"},
		{"listeners=PLAINTEXT://:9092", "no listener uses TLS"},
		{"listeners=SASL_SSL://:9092\nsasl.enabled.mechanisms=SCRAM-SHA-256\nssl.client.auth=required", "set listener.name.sasl_ssl.ssl.client.auth"},
		{"ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "TLS_AES_256_GCM_SHA384 has no effect"},
		{"ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TYPO", "TYPO is unknown"},
		{"ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\nssl.enabled.protocols=TLSv1.2", ""},
		{"ssl.enabled.protocols=TLSv1.2,TLSv1.1", "TLSv1.1 is not supported and stays disabled"},
		{"ssl.engine.factory.class=example.Factory", `"example.Factory" is a Java class`},
		{"sluice.http.listeners=https://:8443\nlistener.name.https.ssl.client.auth=required", ""},
		{"sluice.http.allowed.hosts=a.example:8080", "without scheme or port"},
	} {
		if _, got := loadFile(t, base+c[0]); !strings.Contains(got, c[1]) || c[1] == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestHTTPSInheritsFromKafkaListener(t *testing.T) {
	const base = "listeners=A://:1\nsasl.enabled.mechanisms=SCRAM-SHA-256\nsluice.http.listeners=https://:2\n" +
		"listener.name.a.ssl.keystore.location=/a\nlistener.name.a.ssl.client.auth=required\nssl.truststore.location=/t\n"
	// A certificate alone is no login on a SASL_SSL listener, so it must not be one over HTTP.
	for protocol, noLogin := range map[string]bool{"SSL": false, "SASL_SSL": true} {
		s, messages := loadFile(t, base+"listener.security.protocol.map=A:"+protocol)
		if s == nil {
			t.Fatal(messages)
		}
		if got := NewLayers(s, nil, nil).HTTPS(); got.KeystoreFile != "/a" || got.ClientAuth != "requested" || got.CertificateIsNoLogin != noLogin {
			t.Errorf("%s: %+v", protocol, got)
		}
	}
}

func TestProviders(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"app.properties": "rack = r2\n", "rack": "r3\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("ZONE", "r1")
	t.Setenv("NESTED", "${env:ZONE}")
	const base = "config.providers=env, file, dir, vault\nconfig.providers.vault.class=example.Vault\n" +
		"config.providers.env.class=" + providerPackage + "EnvVarConfigProvider\n" +
		"config.providers.file.class=" + providerPackage + "FileConfigProvider\n" +
		"config.providers.dir.class=" + providerPackage + "DirectoryConfigProvider\nbroker.rack="
	for _, c := range []struct{ value, rack, message string }{
		{"${env:ZONE}-${file:DIR/app.properties:rack}-${dir:DIR:rack}", "r1-r2-r3", ""},
		{"${env:NESTED}", "${env:ZONE}", ""},
		{"${other:ZONE}", "${other:ZONE}", "literal text"},
		{"${env:NO_SUCH_ZONE}", "", "is not set"},
		{"${file:DIR/app.properties:other}", "", "no such key"},
		{"${dir:DIR/sub:../rack}", "", "name of a file in it"},
		{"${vault:a:b}", "", "example.Vault"},
		{"${env:ZONE}\nconfig.providers.env.param.allowlist.pattern=ZON", "", "does not match"},
		{"${dir:DIR:rack}\nconfig.providers.dir.param.allowed.paths=DIR", "r3", ""},
		{"${dir:DIR:rack}\nconfig.providers.dir.param.allowed.paths=" + t.TempDir(), "", "outside"},
	} {
		s, message := loadFile(t, base+strings.ReplaceAll(c.value, "DIR", dir))
		rack := ""
		if s != nil {
			rack = s.Get("broker.rack")
		}
		if rack != c.rack || !strings.Contains(message, c.message) || c.message == "" && message != "" {
			t.Errorf("%s: got %q and %q, want %q and %q", c.value, rack, message, c.rack, c.message)
		}
	}
}
