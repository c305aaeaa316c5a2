package keystore

import (
	"os"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestRenewalDuringAShortageOfDescriptors(t *testing.T) {
	ca := testcert.NewCA(t)
	settings := config.TLS{KeystoreFile: ca.Issue(t, "first").File, ClientAuth: "none"}
	source, err := NewSource(settings)
	wantError(t, err, "")
	wantError(t, os.Rename(ca.Issue(t, "renewed").File, settings.KeystoreFile), "")

	var limit syscall.Rlimit
	wantError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit), "")
	wantError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}), "")
	_, first := source.Refresh(settings, false)
	_, second := source.Refresh(settings, false)
	wantError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit), "")
	wantError(t, first, "too many open files")
	wantError(t, second, "")

	_, err = source.Refresh(settings, false)
	wantError(t, err, "")
	if name := source.Material().Pairs[0].Leaf.Subject.CommonName; name != "renewed" || source.failed.Load() {
		t.Errorf("the certificate is for %s; failed: %t", name, source.failed.Load())
	}
}
