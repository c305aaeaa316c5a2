package seaweed

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/sluicelog/sluice/kafkaproto/ports"
)

const region = "us-east-1"

// MinIO is a Server with versioning, lifecycle rules, quotas and policies. A failed change of those fails the test.
type MinIO struct {
	*Server
	t     testing.TB
	admin *minio.Client
}

// StartMinIO is Start for the program that SLUICE_MINIO names. It inherits no environment, and looks for no update.
func StartMinIO(t testing.TB) *MinIO {
	t.Helper()
	binary := program(t, "SLUICE_MINIO", "MinIO's minio")
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", ports.Free(t, 1)[0])
	cmd := exec.Command(binary, "server", "--quiet", "--address", address, filepath.Join(dir, "data"))
	cmd.Dir = dir
	cmd.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=" + KeyID, "MINIO_ROOT_PASSWORD=" + Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_CALLHOME_ENABLE=off", "MINIO_CI_CD=on", // The last one saves memory, and accepts the root file system.
	}
	s, err := run(cmd, "http://"+address, func(ctx context.Context) bool {
		return await(ctx, http.MethodGet, "http://"+address+"/minio/health/cluster", http.StatusOK)
	})

	m := &MinIO{Server: untilEnd(t, s, err), t: t}
	m.admin, err = minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(KeyID, Secret, ""), Region: region})
	m.must(err)
	m.must(m.admin.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}))
	return m
}

func (m *MinIO) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// SetVersioning enables or suspends the bucket's versioning.
func (m *MinIO) SetVersioning(enabled bool) {
	m.t.Helper()
	if enabled {
		m.must(m.admin.EnableVersioning(m.t.Context(), Bucket))
	} else {
		m.must(m.admin.SuspendVersioning(m.t.Context(), Bucket))
	}
}

// Rule expires the objects under a prefix of the bucket after some days, or with Noncurrent only their old versions.
type Rule struct {
	ID, Prefix string
	Days       int
	Noncurrent bool
}

// SetRules replaces the bucket's lifecycle rules.
func (m *MinIO) SetRules(rules ...Rule) {
	m.t.Helper()
	var all lifecycle.Configuration
	for _, r := range rules {
		rule := lifecycle.Rule{ID: r.ID, Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: r.Prefix}}
		if r.Noncurrent {
			rule.NoncurrentVersionExpiration.NoncurrentDays = lifecycle.ExpirationDays(r.Days)
			rule.Expiration.DeleteMarker = true
		} else {
			rule.Expiration.Days = lifecycle.ExpirationDays(r.Days)
		}
		all.Rules = append(all.Rules, rule)
	}
	m.must(m.admin.SetBucketLifecycle(m.t.Context(), Bucket, &all))
}

// SetQuota limits the bucket's size, or with 0 removes the limit. MinIO counts the objects late, but rejects a larger one at once.
func (m *MinIO) SetQuota(bytes int) {
	m.t.Helper()
	quota := fmt.Sprintf(`{"quota":%d,"size":%[1]d,"quotatype":"hard"}`, bytes)
	target := m.Endpoint + "/minio/admin/v3/set-bucket-quota?bucket=" + Bucket
	req, err := http.NewRequestWithContext(m.t.Context(), http.MethodPut, target, strings.NewReader(quota))
	m.must(err)
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(quota))))

	resp, err := http.DefaultClient.Do(signer.SignV4(*req, KeyID, Secret, "", region))
	m.must(err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body) // only for the message
		m.t.Fatalf("set the quota: %s: %s", resp.Status, text)
	}
}

// LeastSettings is Settings with keys that have only the four permissions of the manual. They may not write the
// objects that match one of the patterns in readOnly.
func (m *MinIO) LeastSettings(prefix string, readOnly ...string) []string {
	m.t.Helper()
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Resource":["arn:aws:s3:::*"],` +
		`"Action":["s3:ListBucket","s3:GetObject","s3:PutObject","s3:DeleteObject"]}`
	for _, pattern := range readOnly {
		policy += fmt.Sprintf(`,{"Effect":"Deny","Resource":["arn:aws:s3:::%s/%s"],"Action":["s3:PutObject"]}`, Bucket, pattern)
	}
	policy += "]}"

	role, err := credentials.NewSTSAssumeRole(m.Endpoint, credentials.STSAssumeRoleOptions{AccessKey: KeyID, SecretKey: Secret, Policy: policy})
	m.must(err)
	keys, err := role.GetWithContext(&credentials.CredContext{Client: http.DefaultClient})
	m.must(err)

	file := filepath.Join(m.t.TempDir(), "credentials")
	profile := fmt.Sprintf("[default]\naws_access_key_id=%s\naws_secret_access_key=%s\naws_session_token=%s\n",
		keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken)
	m.must(os.WriteFile(file, []byte(profile), 0o600))
	return []string{
		"sluice.remote.url=s3://" + Bucket + "/" + prefix, "sluice.remote.endpoint=" + m.Endpoint,
		"sluice.remote.credentials=file", "sluice.remote.credentials.file=" + file,
	}
}
