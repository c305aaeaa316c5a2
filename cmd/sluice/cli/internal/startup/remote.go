package startup

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// suggestRemote prints the equivalent of the settings of Aiven's tiered storage plugin for S3. It does not apply them,
// because the plugin's objects have another format and must not share a prefix with the broker's. It prints no secret.
func (r *reading) suggestRemote(s *config.Static) {
	plugin := s.Get("remote.log.storage.manager.impl.prefix")
	get := func(key string) string { return r.get(plugin + key) }
	bucket := get("storage.s3.bucket.name")
	if bucket == "" || s.Get(config.RemoteURLKey) != "" {
		return
	}
	prefix := strings.Trim(get("key.prefix"), "/")
	if prefix != "" {
		prefix = "-" + prefix
	}
	settings := []string{config.RemoteURLKey + "=s3://" + bucket + "/sluice" + prefix}
	if endpoint, err := url.Parse(get("storage.s3.endpoint.url")); err == nil && endpoint.Host != "" {
		settings = append(settings, "sluice.remote.endpoint="+endpoint.Scheme+"://"+endpoint.Host)
	}
	settings = append(settings, "sluice.remote.region="+cmp.Or(get("storage.s3.region"), s.Get("sluice.remote.region")),
		"sluice.remote.path.style="+cmp.Or(get("storage.s3.path.style.access.enabled"), "auto"))
	if get("storage.aws.access.key.id") != "" {
		settings = append(settings, "sluice.remote.access.key.id=KEY", "sluice.remote.secret.access.key=SECRET")
	} else {
		settings = append(settings, "sluice.remote.credentials=iam")
	}
	r.warnf(config.RemoteURLKey, "the tiered storage plugin is not used, and its objects cannot be read; to use its bucket under a new prefix, set: %s",
		strings.Join(settings, " "))
}
