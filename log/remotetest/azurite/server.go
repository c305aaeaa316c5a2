package azurite

import (
	"bufio"
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// Key is the key of the server's only account.
const Key = "dGhlIGtleSBvZiBhIHRlc3Q="

// Token is a token that the server accepts. It checks the claims, but no signature.
var Token = "eyJhbGciOiJub25lIn0." + base64.RawURLEncoding.EncodeToString([]byte(
	`{"aud":"https://storage.azure.com","iss":"https://sts.windows.net/test/","iat":1,"nbf":1,"exp":9999999999}`)) + ".x"

// Server is a running Azurite with the account acme and its container sluice.
type Server struct {
	endpoint, caFile string
	client           *http.Client
}

// Start runs the program that SLUICE_AZURITE names until the test ends. `make e2e` installs it and sets that variable.
// Without it the test is skipped.
func Start(t testing.TB) *Server {
	t.Helper()
	binary := os.Getenv("SLUICE_AZURITE")
	if binary == "" {
		if os.Getenv("SLUICE_NO_SKIP") != "" {
			t.Fatal("SLUICE_NO_SKIP is set, but SLUICE_AZURITE does not name the program azurite-blob")
		}
		t.Skip("SLUICE_AZURITE does not name the program azurite-blob")
	}
	dir, port := t.TempDir(), fmt.Sprint(ports.Free(t, 1)[0])
	s := &Server{endpoint: "https://127.0.0.1:" + port + "/acme", caFile: filepath.Join(dir, "tls.pem")}
	lender := httptest.NewTLSServer(nil) // of a certificate for loopback
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	must(t, err)
	s.client = lender.Client()
	must(t, os.WriteFile(s.caFile, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))

	cmd := exec.CommandContext(t.Context(), binary, "--blobHost", "127.0.0.1", "--blobPort", port, "--disableTelemetry", "--silent",
		"--inMemoryPersistence", "--oauth", "basic", "--cert", s.caFile, "--key", s.caFile)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "AZURITE_ACCOUNTS=acme:" + Key}
	output, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	var text string
	for lines := bufio.NewScanner(output); !strings.Contains(text, "successfully listens"); text += lines.Text() + "\n" {
		if !lines.Scan() {
			t.Fatalf("%s did not start:\n%s", binary, text)
		}
	}
	s.put(t, "?restype=container", nil)
	return s
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Put writes a blob without the broker's client.
func (s *Server) Put(t testing.TB, name string, data []byte) {
	t.Helper()
	s.put(t, "/"+name, data)
}

func (s *Server) put(t testing.TB, resource string, data []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.endpoint+"/sluice"+resource, bytes.NewReader(data))
	must(t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + Token}, "X-Ms-Version": {"2021-08-06"}, "X-Ms-Blob-Type": {"BlockBlob"}}
	resp, err := s.client.Do(req)
	must(t, err)
	if resp.Body.Close(); resp.StatusCode != http.StatusCreated {
		t.Fatalf("put %s: %s", resource, resp.Status)
	}
}

// Settings returns the broker settings for a prefix in the container, as key=value.
func (s *Server) Settings(prefix string) []string {
	return []string{
		"sluice.remote.url=azblob://sluice/" + prefix, "sluice.remote.account=acme", "sluice.remote.endpoint=" + s.endpoint,
		"sluice.remote.ca.file=" + s.caFile, "sluice.remote.secret.access.key=" + Key,
	}
}
