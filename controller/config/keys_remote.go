package config

// The names of object storage settings that other packages use.
const (
	RemoteEnableKey  = "remote.storage.enable"
	RemoteURLKey     = "sluice.remote.url"
	remoteDefaultKey = "sluice.remote.storage.enable.default"
	remoteSystemKey  = "remote.log.storage.system.enable"
)

const (
	docLocalBytes = "The size that each replica of a tiered partition keeps on its disk. -2 means retention.bytes, and -1 no limit."
	docLocalAge   = "How long each replica of a tiered partition keeps records on its disk. -2 means retention.ms, and -1 no limit."
)

// remoteKeys are the settings of object storage.
var remoteKeys = []Key{
	{
		Name: RemoteURLKey, Type: String, Default: "", Ours: true, Valid: Valid{check: checkRemoteURL},
		Doc: "The object storage, as s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://CONTAINER/PREFIX or file:///DIRECTORY. " +
			"It must be the same on all brokers and controllers. See `sluice docs backup-and-migration/tiering`.",
	},
	{
		Name: "sluice.remote.endpoint", Type: String, Default: "", Ours: true, Valid: Valid{check: checkRemoteEndpoint},
		Doc: "The server, as https://HOST:PORT or http://HOST:PORT, for Azure with an optional path. If it is empty, the URL selects " +
			"Amazon S3 in sluice.remote.region, Google Cloud Storage, or the Azure account.",
	},
	{Name: "sluice.remote.account", Type: String, Default: "", Ours: true, Doc: "The Azure storage account."},
	{
		Name: "sluice.remote.region", Type: String, Default: "us-east-1", Ours: true,
		Doc: "The region of an s3:// bucket.",
	},
	{
		Name: "sluice.remote.path.style", Type: String, Default: "auto", Valid: oneOf("auto", "true", "false"), Ours: true,
		Doc: "If true, an s3:// bucket is named in the path of a request, and if false in its host name. 'auto' uses the host " +
			"name for Amazon, Google and Alibaba, and the path otherwise.",
	},
	{
		Name: "sluice.remote.credentials", Type: String, Default: "static", Ours: true,
		Valid: oneOf("static", "environment", "file", "iam", "workload-identity"),
		Doc: "The only source of credentials: 'static' is sluice.remote.access.key.id and its secret, 'environment' is " +
			"AWS_ACCESS_KEY_ID and its companions, 'file' is sluice.remote.credentials.file, 'iam' is the identity of the " +
			"pod, task or machine, and 'workload-identity' is that of a pod on Azure.",
	},
	{
		Name: "sluice.remote.credentials.file", Type: String, Default: "", Ours: true,
		Doc: "An AWS shared credentials file. Its default profile is read again every 10 seconds. For gs://, the JSON key of a service account.",
	},
	{Name: "sluice.remote.access.key.id", Type: Password, Null: true, Ours: true, Doc: "The static access key of S3, or an HMAC key of Google."},
	{Name: "sluice.remote.secret.access.key", Type: Password, Null: true, Ours: true, Doc: "The secret of the static access key, or the key of the Azure account."},
	{
		Name: "sluice.remote.ca.file", Type: String, Default: "", Ours: true,
		Doc: "A PEM file with the CAs that verify the object store, instead of the system's.",
	},
	{
		Name: remoteDefaultKey, Type: Bool, Default: "false", Ours: true, Update: Anywhere, FeatureLevel: 6,
		Doc: "If true, a topic that is created without remote.storage.enable gets the value true. Existing topics, " +
			"internal topics and views are not affected.",
	},
	{
		Name: "sluice.remote.upload.interval.ms", Type: Long, Default: "300000", Valid: between(100, 86_400_000), Ours: true,
		Update: Anywhere, FeatureLevel: 6,
		Doc: "The longest time that a record waits for its upload, and the time between backups of the metadata.",
	},
	{
		Name: DeleteDelayKey, Type: Long, Default: "900000", Valid: between(1, 30*86_400_000), Ours: true,
		Update: Anywhere, FeatureLevel: 12,
		Doc: "How long an object is kept after it is no longer needed, and so the time to restore deleted records. That includes " +
			"merged objects and each earlier copy of a compacted topic. It must exceed three times sluice.remote.owner.interval.ms.",
	},
	{
		Name: "sluice.remote.owner.interval.ms", Type: Long, Default: "60000", Valid: between(100, 3_600_000), Ours: true,
		Doc: "How often the controller renews the cluster's ownership of the prefix. A broker stops writing three intervals " +
			"after it last confirmed the ownership.",
	},
	{
		Name: remoteSystemKey, Type: Bool, Default: "false",
		Doc: "Reported as true if sluice.remote.url is set, which alone turns object storage on.",
	},
	{
		Name: "follower.fetch.last.tiered.offset.enable", Type: Bool, Default: "true", Update: Anywhere,
		Doc: "If true, a new replica of a tiered partition copies only the records that are not uploaded. If false, it " +
			"copies all local segments of the leader.",
	},
	{Name: "log.local.retention.bytes", Type: Long, Default: "-2", Valid: atLeast(-2), Update: Anywhere, Doc: docLocalBytes},
	{Name: "log.local.retention.ms", Type: Long, Default: "-2", Valid: atLeast(-2), Update: Anywhere, Doc: docLocalAge},
	{
		Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Valid: atLeast(1), Update: Anywhere,
		Doc: "How long a ListOffsets request without a timeout waits for object storage.",
	},
	{
		Name: "remote.log.index.file.cache.total.size.bytes", Type: Long, Default: "1073741824", Valid: atLeast(1), Update: Anywhere,
		Doc: "The size of the cache for the tables and key filters of objects.",
	},
	{
		Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: maxLong, Valid: atLeast(1), Update: Anywhere,
		Doc: "The rate at which a broker uploads to object storage.",
	},
	{
		Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: maxLong, Valid: atLeast(1), Update: Anywhere,
		Doc: "The rate at which a broker downloads from object storage.",
	},
}
