image:
  # Required: the repository to which you pushed the image.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers: 1, or at least 3. Drain a broker before you lower it.
replicas: 3
clusterDomain: cluster.local

# Broker settings, such as "num.partitions: 6". They are stored in a ConfigMap, so pass passwords in extraEnv.
config: {}

storage:
  size: 20Gi
  # Defaults to the cluster's default storage class.
  className: ""

peer:
  # A Secret whose key "secret" holds at least 16 bytes. If empty, helm install generates one.
  # Set it if you deploy the output of helm template, which would generate a different secret each time.
  existingSecret: ""

tls:
  # Encrypts connections from clients and between brokers.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # A key of that Secret with the private key and chain in one PEM file, such as cert-manager's tls-combined.pem.
  # If set, brokers reload a renewed certificate. Otherwise they need a restart.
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

external:
  # Creates a LoadBalancer Service per broker.
  enabled: false
  # The DNS name of each Service, such as broker-{id}.example.com. {id} is replaced here and in the annotations.
  host: ""
  port: 9094
  annotations: {}
  sourceRanges: []
  # Permits external access without SASL or required client certificates.
  allowAnonymous: false

monitoring:
  # These two need the Prometheus Operator. The alerts cover all clusters, so enable them in one release.
  podMonitor: false
  alerts: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  labels: {}

# The broker sizes its buffers from the memory limit.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# "required" puts each broker on its own node. "preferred" lets brokers share a node, and fail together.
antiAffinity: required
# A pod label whose value becomes broker.rack, such as topology.kubernetes.io/zone if your cluster sets it on pods.
rackLabel: ""
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
