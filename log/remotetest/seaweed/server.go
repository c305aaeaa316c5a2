package seaweed

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// The server's only bucket and keys.
const (
	Bucket = "sluice"
	KeyID  = "testkey"
	Secret = "testsecret"
)

// Server is a running SeaweedFS or MinIO.
type Server struct {
	// Endpoint is the URL of its S3 API.
	Endpoint string
	process  *os.Process
	ended    chan struct{}
}

// Start runs the program that SLUICE_WEED names until the test ends. `make e2e` sets that variable, and then a missing
// program fails the test. Without it the test uses MinIO if SLUICE_MINIO is set, and is skipped otherwise.
func Start(t testing.TB) *Server {
	t.Helper()
	if os.Getenv("SLUICE_WEED") == "" && os.Getenv("SLUICE_MINIO") != "" {
		return StartMinIO(t).Server
	}

	s, err := Launch(program(t, "SLUICE_WEED", "SeaweedFS's weed"), t.TempDir(), [8]int(ports.Free(t, 8)), nil)
	return untilEnd(t, s, err)
}

// program returns the value of a variable, and skips the test without one.
func program(t testing.TB, variable, name string) string {
	t.Helper()
	binary := os.Getenv(variable)
	if binary == "" && os.Getenv("SLUICE_NO_SKIP") != "" {
		t.Fatalf("SLUICE_NO_SKIP is set, but %s does not name %s program", variable, name)
	}
	if binary == "" {
		t.Skipf("%s does not name %s program", variable, name)
	}
	return binary
}

// Launch runs SeaweedFS outside a test, with its files in dir. The caller stops it. attributes may be nil.
func Launch(binary, dir string, free [8]int, attributes *syscall.SysProcAttr) (*Server, error) {
	args := []string{
		"-logtostderr=true", "server", "-dir=" + dir, "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=1024",
		"-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0",
		"-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
	}
	for i, part := range []string{"s3", "filer", "master", "volume"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, free[i]), fmt.Sprintf("-%s.port.grpc=%d", part, free[4+i]))
	}
	cmd := exec.Command(binary, args...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "AWS_ACCESS_KEY_ID=" + KeyID, "AWS_SECRET_ACCESS_KEY=" + Secret}
	cmd.SysProcAttr = attributes
	endpoint := fmt.Sprint("http://127.0.0.1:", free[0])
	// A file written through the filer creates the bucket, and shows that the volume server takes writes.
	file := fmt.Sprintf("http://127.0.0.1:%d/buckets/%s/ready", free[1], Bucket)
	return run(cmd, endpoint, func(ctx context.Context) bool {
		return await(ctx, http.MethodPut, file, http.StatusCreated) && await(ctx, http.MethodGet, endpoint, http.StatusForbidden)
	})
}

// untilEnd stops a server when the test ends, or fails the test if the server did not start.
func untilEnd(t testing.TB, s *Server, err error) *Server {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// run starts a server, and returns once it is ready.
func run(cmd *exec.Cmd, endpoint string, ready func(context.Context) bool) (*Server, error) {
	output, err := os.Create(filepath.Join(cmd.Dir, "output"))
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the S3 server (make tools installs it): %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	s := &Server{Endpoint: endpoint, process: cmd.Process, ended: make(chan struct{})}
	go func() { _ = cmd.Wait(); close(s.ended); cancel() }()
	if !ready(ctx) {
		s.Stop()
		text, _ := os.ReadFile(output.Name())
		return nil, fmt.Errorf("%s did not start:\n%s", cmd.Path, text)
	}
	return s, nil
}

// Stop kills the server and waits for its end.
func (s *Server) Stop() {
	_ = s.process.Kill() // It may have ended.
	<-s.ended
}

// await repeats a request until it has the status, or the context ends.
func await(ctx context.Context, method, url string, status int) bool {
	for ctx.Err() == nil {
		req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader("ready"))
		if err != nil {
			return false
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			if resp.Body.Close(); resp.StatusCode == status {
				return true
			}
		}
		pause, stop := context.WithTimeout(ctx, 50*time.Millisecond)
		<-pause.Done()
		stop()
	}
	return false
}

// Settings returns the broker settings for a prefix in the bucket, as key=value.
func (s *Server) Settings(prefix string) []string {
	return []string{
		"sluice.remote.url=s3://" + Bucket + "/" + prefix, "sluice.remote.endpoint=" + s.Endpoint,
		"sluice.remote.access.key.id=" + KeyID, "sluice.remote.secret.access.key=" + Secret,
	}
}

// Pause makes every request hang, until the returned function is called.
func (s *Server) Pause() (resume func()) {
	_ = s.process.Signal(syscall.SIGSTOP)
	return func() { _ = s.process.Signal(syscall.SIGCONT) }
}
