package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRemoteSettings(t *testing.T) {
	const keys = " sluice.remote.access.key.id=HIDDEN1 sluice.remote.secret.access.key=HIDDEN2"
	const azure, google = "sluice.remote.url=azblob://logs/a sluice.remote.account=acme", "sluice.remote.url=gs://bucket sluice.remote.credentials=iam"
	for settings, want := range map[string]string{
		"remote.log.storage.system.enable=true":                                                     "",
		"sluice.remote.url=file:///mnt/a@b":                                                         "",
		"sluice.remote.url=s3://bucket/a/b/" + keys:                                                 "",
		"sluice.remote.url=s3://bucket sluice.remote.credentials=iam":                               "",
		"sluice.remote.url=s3://bucket":                                                             "needs sluice.remote.access.key.id",
		"sluice.remote.url=s3://bucket sluice.remote.credentials=iam" + keys:                        "does not use",
		"sluice.remote.url=s3://bucket sluice.remote.credentials=file":                              "must be set together",
		"sluice.remote.url=s3://bucket sluice.remote.region=" + keys:                                "sluice.remote.region",
		"sluice.remote.url=s3://HIDDEN1:HIDDEN2@bucket/a":                                           "must not contain credentials",
		"sluice.remote.url=s3://HIDDEN1:HIDDEN/2@bucket/a":                                          "must not contain credentials",
		"sluice.remote.url=s3://bucket/a?secret=HIDDEN2":                                            "query",
		"sluice.remote.endpoint=https://HIDDEN1:HIDDEN2@host":                                       "must not contain credentials",
		"sluice.remote.endpoint=127.0.0.1:9000":                                                     "https://HOST:PORT",
		"sluice.remote.endpoint=host:9000":                                                          "https://HOST:PORT",
		"sluice.remote.url=s3://host:9000/bucket":                                                   "bucket name",
		"sluice.remote.url=s3://bucket/a/../b":                                                      "prefix",
		"sluice.remote.url=s3://bucket sluice.remote.endpoint=http://host/a" + keys:                 "a path only for",
		"sluice.remote.url=s3://bucket sluice.remote.account=acme" + keys:                           "account does not apply",
		"sluice.remote.url=s3://bucket sluice.remote.credentials=workload-identity":                 "does not apply",
		"sluice.remote.url=gs://bucket/a" + keys:                                                    "",
		google:                                                                                      "",
		google + " sluice.remote.owner.interval.ms=2000":                                            "",
		google + " sluice.remote.owner.interval.ms=1999":                                            "at least 2000",
		google + " sluice.remote.credentials=environment":                                           "use one of static, file, iam",
		google + " sluice.remote.credentials=file":                                                  "must be set together",
		google + " sluice.remote.region=auto":                                                       "region does not apply",
		azure + " sluice.remote.secret.access.key=HIDDEN22 sluice.remote.endpoint=http://host/acme": "",
		azure + " sluice.remote.credentials=workload-identity":                                      "",
		azure: "needs the account's key",
		azure + " sluice.remote.secret.access.key=AccountKey=HIDDEN;": "in Base64",
		azure + " sluice.remote.account=HIDDEN":                       "needs sluice.remote.account",
		azure + " sluice.remote.credentials=file":                     "does not apply",
		azure + keys: "access.key.id does not apply",
		"sluice.remote.url=azblob://acme.blob.core.windows.net/a":                   "container name",
		"sluice.remote.url=azblob://a--b":                                           "container name",
		"sluice.remote.url=file://relative/dir":                                     "file:///DIRECTORY",
		"sluice.remote.url=file:///a sluice.remote.delete.delay.ms=180000":          "must exceed",
		"sluice.remote.url=file:///a remote.log.storage.system.enable=false" + keys: "contradicts",
	} {
		values := map[string]string{}
		for pair := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(pair, "=")
			values[key] = value
		}
		s, warnings, err := NewStatic(Layer{Name: "test", Values: values})
		shown := fmt.Sprint(warnings, err)
		if (err == nil) != (want == "") || !strings.Contains(shown, want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
		if err == nil {
			r := NewResolver(s)
			shown += fmt.Sprintf("%+v", r.Broker())
			for _, e := range r.DescribeBroker() {
				if e.Value != nil {
					shown += *e.Value
				}
			}
			if s.Get(remoteSystemKey) != "true" {
				t.Errorf("%s: %s is not true", settings, remoteSystemKey)
			}
		}
		if strings.Contains(shown, "HIDDEN") {
			t.Errorf("%s: a credential is shown", settings)
		}
	}
}
