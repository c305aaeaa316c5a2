package config

import (
	"encoding/base64"
	"math"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// DeleteDelayKey is how long an object stays after it is no longer needed.
const DeleteDelayKey = "sluice.remote.delete.delay.ms"

// Remote is the settings of object storage. Fields marked * can change at run time. It holds no credentials.
type Remote struct {
	URL       string // "": no object storage
	Endpoint  string
	Account   string // on Azure
	Region    string
	PathStyle string // auto, true or false
	// Credentials is static, environment, file, iam or workload-identity.
	Credentials     string
	CredentialsFile string
	CAFile          string

	UploadInterval     time.Duration // *
	DeleteDelay        time.Duration // *
	OwnerInterval      time.Duration
	ListOffsetsTimeout time.Duration // *
	CopyRate           int64         // * bytes per second; 0: no bound
	FetchRate          int64         // * bytes per second; 0: no bound
	IndexCacheBytes    int64         // *
}

// Lease is how long a broker may write after it has confirmed the cluster's ownership.
func (r Remote) Lease() time.Duration { return 3 * r.OwnerInterval }

// withSafeDelay lengthens a delete delay that a node's own interval has outgrown, as after a restore with other files.
func (r Remote) withSafeDelay() Remote {
	r.DeleteDelay = max(r.DeleteDelay, r.Lease()+time.Millisecond)
	return r
}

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
		Account:         r.str("sluice.remote.account"),
		Region:          r.str("sluice.remote.region"),
		PathStyle:       r.str("sluice.remote.path.style"),
		Credentials:     r.str("sluice.remote.credentials"),
		CredentialsFile: r.str("sluice.remote.credentials.file"),
		CAFile:          r.str("sluice.remote.ca.file"),

		UploadInterval:     r.millis("sluice.remote.upload.interval.ms"),
		DeleteDelay:        r.millis(DeleteDelayKey),
		OwnerInterval:      r.millis("sluice.remote.owner.interval.ms"),
		ListOffsetsTimeout: r.millis("remote.list.offsets.request.timeout.ms"),
		CopyRate:           rate("remote.log.manager.copy.max.bytes.per.second"),
		FetchRate:          rate("remote.log.manager.fetch.max.bytes.per.second"),
		IndexCacheBytes:    r.long("remote.log.index.file.cache.total.size.bytes"),
	}
}

var (
	bucketName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$`) })
	keyPrefix  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9._=/-]{0,512}$`) })
	regionName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`) })

	containerName = regexp.MustCompile(`^[a-z0-9](-?[a-z0-9])+$`)
	accountName   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9]{3,24}$`) })
)

// remoteSchemes has, for each scheme of a URL, its sources of credentials and the settings that it rejects.
var remoteSchemes = map[string]struct{ sources, unused []string }{
	"file":   {[]string{"static", "environment", "file", "iam"}, []string{"account"}},
	"s3":     {[]string{"static", "environment", "file", "iam"}, []string{"account"}},
	"gs":     {[]string{"static", "file", "iam"}, []string{"account", "region", "path.style"}},
	"azblob": {[]string{"static", "workload-identity", "iam"}, []string{"region", "path.style", "access.key.id"}},
}

// The valid forms of the bucket's URL and of its endpoint.
const (
	remoteURLForm      = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://CONTAINER/PREFIX or file:///DIRECTORY"
	remoteEndpointForm = "https://HOST:PORT or http://HOST:PORT"
)

// parseRemoteURL never quotes the value in its error, because a rejected URL may hold credentials.
func parseRemoteURL(name, value, form string) (*url.URL, error) {
	u, err := url.Parse(value)
	switch {
	case err == nil && u.User != nil, strings.Contains(value, "@") && !strings.HasPrefix(value, "file:///"):
		return nil, sentence(name + " must not contain credentials; use sluice.remote.access.key.id and sluice.remote.secret.access.key")
	case err != nil:
		return nil, sentence(name + " must be " + form)
	case strings.ContainsAny(value, "?#"):
		return nil, sentence(name + " must not have a query or fragment")
	}
	return u, nil
}

func checkRemoteURL(name, value string) error {
	if value == "" {
		return nil
	}
	u, err := parseRemoteURL(name, value, remoteURLForm)
	if err != nil {
		return err
	}
	prefix := strings.TrimSuffix(u.Path, "/")
	switch {
	case u.Scheme == "file" && u.Host == "" && path.IsAbs(prefix):
	case u.Scheme == "file" || remoteSchemes[u.Scheme].sources == nil:
		return sentence(name + " must be " + remoteURLForm)
	case u.Scheme == "azblob" && !(containerName.MatchString(u.Host) && bucketName().MatchString(u.Host)):
		return sentence(name + " must begin with a container name of 3 to 63 lowercase letters, digits and single dashes; " +
			"set the account in sluice.remote.account")
	case !bucketName().MatchString(u.Host):
		return sentence(name + " must begin with a bucket name; set the server in sluice.remote.endpoint")
	case !keyPrefix().MatchString(prefix) || prefix != "" && path.Clean(prefix) != prefix || prefix == "/":
		return sentence(name + " must have a prefix of at most 512 letters, digits and ._=/- without empty, . or .. parts")
	}
	return nil
}

func checkRemoteEndpoint(name, value string) error {
	if value == "" {
		return nil
	}
	u, err := parseRemoteURL(name, value, remoteEndpointForm)
	if err == nil && (u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "") {
		return sentence(name + " must be " + remoteEndpointForm)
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
	scheme, _, _ := strings.Cut(strings.ToLower(r.URL), ":")
	if fits, known := remoteSchemes[scheme]; known {
		for _, name := range fits.unused {
			if value, _, set := s.Lookup("sluice.remote." + name); set && value != "" {
				add("sluice.remote.%s does not apply to a %s:// URL: remove it", name, scheme)
			}
		}
		if !slices.Contains(fits.sources, r.Credentials) {
			add("sluice.remote.credentials=%s does not apply to a %s:// URL: use one of %s", r.Credentials, scheme, strings.Join(fits.sources, ", "))
		} else if scheme != "file" {
			s.checkRemoteServer(r, scheme, add)
		}
	}
	return nil
}

func (s *Static) checkRemoteServer(r Remote, scheme string, add func(format string, args ...any)) {
	id, secret := s.RemoteKeys()
	endpoint, badEndpoint := url.Parse(r.Endpoint)
	_, notBase64 := base64.StdEncoding.DecodeString(secret)
	switch azure, static := scheme == "azblob", r.Credentials == "static"; {
	case !azure && badEndpoint == nil && strings.Trim(endpoint.Path, "/") != "":
		add("sluice.remote.endpoint can have a path only for an azblob:// URL")
	case !regionName().MatchString(r.Region) && scheme == "s3":
		add("sluice.remote.region %.80q is not the name of a region", r.Region)
	case scheme == "gs" && r.OwnerInterval < 2*time.Second:
		add("sluice.remote.owner.interval.ms must be at least 2000 for a gs:// URL, because Google allows one write per second to an object")
	case azure && !accountName().MatchString(r.Account):
		add("an azblob:// URL needs sluice.remote.account: the storage account's name, of 3 to 24 lowercase letters and digits")
	case azure && static && (secret == "" || notBase64 != nil):
		add("sluice.remote.credentials=static needs the account's key, in Base64, in sluice.remote.secret.access.key")
	case !azure && static && (id == "" || secret == ""):
		add("sluice.remote.credentials=static needs sluice.remote.access.key.id and sluice.remote.secret.access.key")
	case !static && id+secret != "":
		add("sluice.remote.credentials=%s does not use sluice.remote.access.key.id and sluice.remote.secret.access.key: remove them", r.Credentials)
	case (r.Credentials == "file") != (r.CredentialsFile != ""):
		add("sluice.remote.credentials=file and sluice.remote.credentials.file must be set together")
	}
}

// RemoteKeys returns the static credentials of the object store.
func (s *Static) RemoteKeys() (id, secret string) {
	return s.Get("sluice.remote.access.key.id"), s.Get("sluice.remote.secret.access.key")
}
