package config

import (
	"math"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"
)

// Remote is the settings of object storage. Fields marked * can change at run time. It holds no credentials.
type Remote struct {
	URL       string // "": no object storage
	Endpoint  string
	Region    string
	PathStyle string // auto, true or false
	// Credentials is static, environment, file or iam.
	Credentials     string
	CredentialsFile string
	CAFile          string

	UploadInterval     time.Duration // *
	DeleteDelay        time.Duration
	OwnerInterval      time.Duration
	ListOffsetsTimeout time.Duration // *
	CopyRate           int64         // * bytes per second; 0: no bound
	FetchRate          int64         // * bytes per second; 0: no bound
	IndexCacheBytes    int64         // *
}

// Lease is how long a broker may write after it has confirmed the cluster's ownership.
func (r Remote) Lease() time.Duration { return 3 * r.OwnerInterval }

func newRemote(r reader) Remote {
	rate := func(name string) int64 {
		if n := r.long(name); n < math.MaxInt64 {
			return n
		}
		return 0
	}
	return Remote{
		URL:             r.str("sluice.remote.url"),
		Endpoint:        r.str("sluice.remote.endpoint"),
		Region:          r.str("sluice.remote.region"),
		PathStyle:       r.str("sluice.remote.path.style"),
		Credentials:     r.str("sluice.remote.credentials"),
		CredentialsFile: r.str("sluice.remote.credentials.file"),
		CAFile:          r.str("sluice.remote.ca.file"),

		UploadInterval:     r.millis("sluice.remote.upload.interval.ms"),
		DeleteDelay:        r.millis("sluice.remote.delete.delay.ms"),
		OwnerInterval:      r.millis("sluice.remote.owner.interval.ms"),
		ListOffsetsTimeout: r.millis("remote.list.offsets.request.timeout.ms"),
		CopyRate:           rate("remote.log.manager.copy.max.bytes.per.second"),
		FetchRate:          rate("remote.log.manager.fetch.max.bytes.per.second"),
		IndexCacheBytes:    r.long("remote.log.index.file.cache.total.size.bytes"),
	}
}

var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`)
	keyPrefix  = regexp.MustCompile(`^[A-Za-z0-9._=/-]{0,512}$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)
)

// parseRemoteURL never quotes the value in its error, because a rejected URL may hold credentials.
func parseRemoteURL(name, value string) (*url.URL, error) {
	u, err := url.Parse(value)
	switch {
	case err == nil && u.User != nil, strings.Contains(value, "@") && !strings.HasPrefix(value, "file:///"):
		return nil, sentence(name + " must not contain credentials; use sluice.remote.access.key.id and sluice.remote.secret.access.key")
	case err != nil:
		return nil, sentence(name + " is not a URL")
	case strings.ContainsAny(value, "?#"):
		return nil, sentence(name + " must not have a query or fragment")
	}
	return u, nil
}

func checkRemoteURL(name, value string) error {
	if value == "" {
		return nil
	}
	u, err := parseRemoteURL(name, value)
	if err != nil {
		return err
	}
	prefix := strings.TrimSuffix(u.Path, "/")
	switch {
	case u.Scheme == "file" && u.Host == "" && path.IsAbs(prefix):
	case u.Scheme != "s3":
		return sentence(name + " must be s3://BUCKET/PREFIX or file:///DIRECTORY")
	case !bucketName.MatchString(u.Host):
		return sentence(name + " must begin with a bucket name; set the server in sluice.remote.endpoint")
	case !keyPrefix.MatchString(prefix) || prefix != "" && path.Clean(prefix) != prefix || prefix == "/":
		return sentence(name + " must have a prefix of at most 512 letters, digits and ._=/- without empty, . or .. parts")
	}
	return nil
}

func checkRemoteEndpoint(name, value string) error {
	if value == "" {
		return nil
	}
	u, err := parseRemoteURL(name, value)
	if err == nil && (u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "") {
		return sentence(name + " must be https://HOST:PORT or http://HOST:PORT, without a path")
	}
	return err
}

// checkRemote checks the object storage settings together. With a URL it sets Kafka's switch, which tools read.
func (s *Static) checkRemote(add func(format string, args ...any)) []Warning {
	r := newRemote((&Layers{static: s}).brokerReader())
	if r.URL == "" {
		var warnings []Warning
		for _, name := range []string{"remote.log.storage.system.enable", "sluice.remote.storage.enable.default"} {
			if s.Get(name) == "true" {
				warnings = append(warnings, Warning{Key: name, Text: name + "=true has no effect without " + RemoteURLKey})
			}
		}
		return warnings
	}
	if s.values[remoteSystemKey] == "false" {
		add("%s=false contradicts %s: remove one of them", remoteSystemKey, RemoteURLKey)
	}
	s.values[remoteSystemKey], s.origin[remoteSystemKey] = "true", s.origin[RemoteURLKey]
	if r.DeleteDelay <= r.Lease() {
		add("sluice.remote.delete.delay.ms (%d) must exceed three times sluice.remote.owner.interval.ms (%d)",
			r.DeleteDelay.Milliseconds(), r.OwnerInterval.Milliseconds())
	}
	if !strings.HasPrefix(strings.ToLower(r.URL), "s3:") {
		return nil
	}
	id, secret := s.RemoteKeys()
	switch {
	case !regionName.MatchString(r.Region):
		add("sluice.remote.region %.80q is not the name of a region", r.Region)
	case r.Credentials == "static" && (id == "" || secret == ""):
		add("sluice.remote.credentials=static needs sluice.remote.access.key.id and sluice.remote.secret.access.key")
	case r.Credentials != "static" && id+secret != "":
		add("sluice.remote.credentials=%s does not use sluice.remote.access.key.id and sluice.remote.secret.access.key: remove them", r.Credentials)
	case (r.Credentials == "file") != (r.CredentialsFile != ""):
		add("sluice.remote.credentials=file and sluice.remote.credentials.file must be set together")
	}
	return nil
}

// RemoteKeys returns the static S3 credentials.
func (s *Static) RemoteKeys() (id, secret string) {
	return s.Get("sluice.remote.access.key.id"), s.Get("sluice.remote.secret.access.key")
}
