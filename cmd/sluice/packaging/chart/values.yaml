image:
  # Required: the repository to which you pushed the image.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  # Replaces the tag, as sha256:...
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers: 1, or at least 3. An upgrade that would remove a broker fails until that broker is drained.
replicas: 3
clusterDomain: cluster.local

# The ids of the brokers and controllers whose pods run without them, for offline commands such as sluice recover.
# An upgrade stops them at once, even if that takes partitions offline.
stoppedNodes: []

controllers:
  # The number of dedicated controllers: 0, 1, 3 or 5. With 0 the brokers form the metadata quorum. It cannot change later.
  replicas: 0
  storageSize: 5Gi
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 512Mi}

# Broker settings, such as "num.partitions: 6". They are stored in a ConfigMap; passwords, keys and JAAS entries go to a Secret.
config: {}

# These lists have the entries of "sluice apply --help". The Job NAME-apply applies them after each installation and upgrade,
# and restarts no broker. Its errors give entry N of a list as line N. Among several values files, Helm keeps only the last list.
# Removing an entry deletes nothing, and a setting that would delete records fails the upgrade.
# A rollback applies nothing, and neither does an upgrade with stoppedNodes. Put numbers of 2^53 and above in quotes.
#   topics: [{name: shop.orders, partitions: 6, config: {retention.ms: 604800000}}]
topics: []
queues: []
views: []
# They need sasl.enabled. A user's password is the key passwordKey, by default "password", of a Secret in this namespace.
# A changed Secret takes effect at the next upgrade. An upgrade also creates a deleted user again, unless you remove its entry.
#   users: [{name: shop, existingSecret: shop-login}]
users: []
# They need sasl.enabled, or an authorizer in config. Without SASL, super.users must name the subject of the brokers' certificate.
acls: []
quotas: []
# They need feature level 14, so finalize an upgrade from 0.13 before you add them.
limits: []
# They need registry.enabled. Each has a type, and its text in "schema", as with --set-file 'schemas[0].schema=order.avsc'.
schemas: []

storage:
  size: 20Gi
  # Defaults to the cluster's default storage class.
  className: ""
  # If set, as to 4Gi, each broker gets a second volume for its write-ahead log, which adds that volume's bandwidth.
  walSize: ""
  # Defaults to className.
  walClassName: ""

# On AKS:
#   objectStorage: {url: "azblob://container/prefix", account: acme, credentials: workload-identity}
#   podLabels: {azure.workload.identity/use: "true"}
#   serviceAccount: {annotations: {azure.workload.identity/client-id: CLIENT_ID}}
# On GKE:
#   objectStorage: {url: "gs://bucket/prefix", credentials: iam}
#   serviceAccount: {annotations: {iam.gke.io/gcp-service-account: NAME@PROJECT.iam.gserviceaccount.com}}
# On EKS:
#   objectStorage: {url: "s3://bucket/prefix", region: eu-west-1, credentials: iam}
#   serviceAccount: {annotations: {eks.amazonaws.com/role-arn: ROLE_ARN}}
objectStorage:
  # s3://bucket/prefix, gs://bucket/prefix or azblob://container/prefix. If empty, the other values have no effect.
  url: ""
  # The storage account, for azblob.
  account: ""
  # Empty values and 0 select the broker's defaults.
  endpoint: ""
  region: ""
  pathStyle: ""
  uploadIntervalMs: 0
  # Whether new topics use the bucket.
  enableByDefault: false
  # static, environment (see extraEnv), file, iam or workload-identity (see the examples above).
  credentials: static
  # A Secret with the keys access-key-id and secret-access-key for static, or with the key credentials for file.
  # For azblob, it has only secret-access-key, which is the account's key.
  existingSecret: ""

peer:
  # A Secret whose key "secret" holds at least 16 bytes. If empty, helm install generates one.
  # Set it if you deploy the output of helm template, which would generate a different secret each time.
  existingSecret: ""
  # Set these for one upgrade, so that restarted pods still connect to the others, and remove them in the next.
  # The Secret that the brokers used before existingSecret changed.
  previousSecret: ""
  # Whether brokers also connect without TLS, while tls.enabled is being turned on.
  allowPlaintext: false

tls:
  # Encrypts connections from clients and between brokers. To turn it on later, see peer.allowPlaintext. No upgrade turns it off.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Brokers reload it when it is renewed.
  existingSecret: ""
  # A key of that Secret with the private key and chain in one PEM file, which brokers then use instead.
  combinedKey: ""
  # Client certificates: none, requested or required.
  clientAuth: none

sasl:
  # Requires SCRAM logins and enforces ACLs.
  enabled: false
  # The first user, who is a superuser.
  user: admin
  # A Secret whose key "password" holds that user's password, without double quotes or a trailing newline.
  existingSecret: ""

# A new release needs this or logins. Every client that reaches the brokers then has full access, and not every network
# plugin enforces networkPolicy. A release whose StatefulSet or volume claims exist does not need it.
allowAnonymous: false

# For a release whose clients keep running while it gets TLS and SASL. See "sluice docs security/running-cluster".
securePort:
  # Applies tls and sasl to the new ports 9095 for Kafka and 8082 for the registry, which replace 9092 and 8081. Keep it set afterwards.
  enabled: false
  # Leaves 9092, 8081, the console and the external listener without TLS and logins. Their clients have full access.
  keepOpenPort: false

service:
  # For the Service from which clients inside the cluster bootstrap.
  annotations: {}
  # Whether each broker and controller advertises a ClusterIP Service of its own, whose address outlasts its pod.
  # true, false, or auto, which means true unless tls.enabled. The certificate needs *.NAMESPACE.svc.cluster.local for it.
  perBroker: auto

external:
  # Adds a listener for clients outside the cluster.
  enabled: false
  # LoadBalancer or NodePort create a Service per broker. PortForward creates none, and advertises 127.0.0.1 for kubectl port-forward.
  type: LoadBalancer
  # The DNS name of each Service, such as broker-{id}.example.com. {id} is replaced here and in the annotations.
  # With NodePort it may be one name for all brokers, or empty for the IPv4 address of each broker's node.
  host: ""
  port: 9094
  # With NodePort and PortForward, broker N has this port plus N.
  firstNodePort: 31090
  annotations: {}
  sourceRanges: []
  # One more Service for all brokers, as the clients' bootstrap server. It also gets the annotations above, with "bootstrap" as {id}.
  bootstrap:
    enabled: false
    nodePort: 31089
    annotations: {}
  # A Secret with tls.crt and tls.key for the external names, for example from a public CA. Defaults to tls.existingSecret.
  tlsSecret: ""
  # Permits external access without SASL or required client certificates.
  allowAnonymous: false

console:
  # Creates the Service NAME-console for the console and the HTTP API on port 8080, with HTTPS if tls.enabled.
  enabled: false
  # Permits that without SASL. Everyone who reaches the Service then has full access to the console.
  allowAnonymous: false
  # The host names under which it and the registry are reached, besides those of the Services and the Ingress.
  hosts: []
  service: {type: ClusterIP, annotations: {}}
  ingress:
    # If set, creates an Ingress. Add your controller's annotations for session affinity and, with tls.enabled, an HTTPS backend.
    host: ""
    className: ""
    tlsSecret: ""
    annotations: {}

registry:
  # Creates the Service NAME-registry for the schema registry on port 8081, with HTTPS if tls.enabled.
  enabled: false
  allowAnonymous: false
  service: {type: ClusterIP, annotations: {}}

# It takes effect only if the cluster's network plugin enforces policies. The external port stays open.
# Policies add up, so Helm adds none beside a NetworkPolicy of your own for these pods, until you set enabled to false or true.
# An upgrade that would begin to close a port to other namespaces fails until enabled=false, clients or monitoring makes that choice.
networkPolicy:
  # true, false or auto. auto is true, but opens the console or registry that has an Ingress, a NodePort or a LoadBalancer to all.
  # It also opens every port to the release's namespace, unless clients leaves that out. true closes the peer port to other pods.
  enabled: auto
  # The NetworkPolicy peers that may use Kafka, the console and the registry, such as
  #   [{podSelector: {}}, {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]
  # auto is the release's namespace. If clients must log in and enabled is auto, it is everyone.
  clients: auto
  # Those that may read metrics, which name topics and groups and need no login. auto is the release's namespace.
  monitoring: auto

monitoring:
  # These two need the Prometheus Operator, and podMonitor needs networkPolicy.monitoring. The alerts
  # cover all clusters, so enable them in one release.
  podMonitor: false
  alerts: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  labels: {}

# The broker sizes its buffers from the memory limit, which must be at least 64Mi.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# "required" puts each broker on its own node. "preferred" lets brokers share a node, and fail together.
antiAffinity: required
# Merged with that rule.
affinity: {}
# The chart adds a missing labelSelector.
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
# The node label whose value becomes broker.rack, such as topology.kubernetes.io/zone. A pod label of that name overrides it.
# A pod without a value does not start. The chart creates a ClusterRole to read nodes.
rackLabel: ""
nodeSelector: {}
tolerations: []
priorityClassName: ""
# How long a pod must be ready before the next one restarts.
minReadySeconds: 10
terminationGracePeriodSeconds: 90
serviceAccount:
  create: true
  # Defaults to the release's name.
  name: ""
  annotations: {}
podLabels: {}
# On Kubernetes 1.29 and later, these and hooks.podAnnotations are merged with annotations that ask Istio and Linkerd for native sidecars.
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# The Jobs that check an upgrade, restart the pods, and apply topics and the other lists.
hooks:
  # Whether an upgrade fails early if a broker would not start with the new configuration. That needs an image of 0.12 or later.
  checkConfig: true
  # Permits schemas with SASL but without TLS, as in a service mesh. The registry then gets the password of sasl.user unencrypted.
  allowPlaintextLogin: false
  podAnnotations: {}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}

extraInitContainers: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Do not set this. It is missing if --reuse-values has replaced these defaults with those of an earlier chart.
defaultsVersion: 1
