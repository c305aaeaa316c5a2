package tiering

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/remotetest/azurite"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// TestMoveFromS3ToAzureOnBinary restores a copy of a prefix in another cloud, and tiers the topic there while its leader is killed.
func TestMoveFromS3ToAzureOnBinary(t *testing.T) {
	t.Parallel()
	from, to := seaweed.Start(t), azurite.Start(t)
	old := startOn(t, 3, "", from.Settings("one")...)
	u := old.newUploaded("orders", evicting)
	u.write(600, 600)
	u.awaitUploaded()
	old.awaitPlan(map[string]int64{"orders-0": 600})
	old.killAll()
	copyBucket(t, from, to)

	u.rig = startOn(t, 3, "", to.Settings("one")...)
	u.Sluice("cluster wait --nodes 3")
	u.Sluice("cluster restore --yes")
	u.Healthy()
	u.write(600, 600)
	u.Leader("orders").Kill()
	u.write(300, 600)
	u.awaitUploadedTo("orders", 1500)
	u.awaitEvicted("orders")
	if start := u.readsToEnd(); start != 0 {
		t.Errorf("the log starts at %d", start)
	}
	u.Await(`checked [1-9]\d* objects? \(.*\) of 1 partition`, "remote verify")
	for _, b := range u.Brokers {
		if strings.Contains(b.Output(), azurite.Key) {
			t.Error("the account's key is logged")
		}
	}
}

// copyBucket uses none of the broker's code.
func copyBucket(t *testing.T, from *seaweed.Server, to *azurite.Server) {
	c, err := minio.New(strings.TrimPrefix(from.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(seaweed.KeyID, seaweed.Secret, ""), Region: "us-east-1",
	})
	site.Must(t, err)
	for item := range c.ListObjectsIter(t.Context(), seaweed.Bucket, minio.ListObjectsOptions{Recursive: true}) {
		site.Must(t, item.Err)
		object, err := c.GetObject(t.Context(), seaweed.Bucket, item.Key, minio.GetObjectOptions{})
		site.Must(t, err)
		data, err := io.ReadAll(object)
		if object.Close(); minio.ToErrorResponse(err).Code != minio.NoSuchKey { // a deletion was still under way
			site.Must(t, err)
			to.Put(t, item.Key, data)
		}
	}
}

// TestRemoteCheckWithWorkloadIdentityOnBinary runs the command as a pod on AKS would.
func TestRemoteCheckWithWorkloadIdentityOnBinary(t *testing.T) {
	t.Parallel()
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("client_assertion") != "federated" || r.FormValue("client_id") != "right" {
			http.Error(w, `{"error":"unauthorized_client","error_description":"AADSTS700016"}`, http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, azurite.Token)
	}))
	defer login.Close()
	dir := t.TempDir()
	settings := append(azurite.Start(t).Settings("one"), "sluice.remote.secret.access.key=", "sluice.remote.credentials=workload-identity")
	site.Must(t, os.WriteFile(filepath.Join(dir, "server.properties"), []byte(strings.Join(settings, "\n")), 0o600))
	site.Must(t, os.WriteFile(filepath.Join(dir, "token"), []byte("federated"), 0o600))
	for _, c := range []struct {
		command, client string
		exit            int
		want            string
	}{
		{"remote check --timeout 1m", "right", 0, `^STEP +MS +RESULT\n(.* +\d+ +ok\n){9}$`},
		{"remote check", "wrong", 1, `read a missing object .*sluice.remote.credentials=workload-identity.*AADSTS700016`},
		{"remote check --override sluice.remote.url=azblob://absent", "right", 1, "the container absent"},
		{"remote check --override sluice.remote.url=", "right", 2, "sluice.remote.url is not set"},
		{"remote check", "", 2, "needs AZURE_CLIENT_ID"},
		{"config lint", "", 1, "needs AZURE_CLIENT_ID"},
	} {
		cmd := exec.CommandContext(t.Context(), cluster.Binary(t), append(strings.Fields(c.command), "server.properties")...)
		cmd.Dir, cmd.Env = dir, []string{
			"HOME=" + dir, "AZURE_CLIENT_ID=" + c.client, "AZURE_TENANT_ID=t", "AZURE_AUTHORITY_HOST=" + login.URL, "AZURE_FEDERATED_TOKEN_FILE=token",
		}
		output, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.exit || !regexp.MustCompile(c.want).Match(output) {
			t.Errorf("%+v: %v\n%s", c, err, output)
		}
	}
}
