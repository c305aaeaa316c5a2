{{/* The settings of brokers and controllers that must agree with the pods and the Services. */}}
{{- define "sluice.shared" -}}
{{- $protocol := include "sluice.protocol" . }}
log.dirs: /var/lib/sluice/data
{{- $old := ternary $protocol "PLAINTEXT" (empty (include "sluice.keepsOpen" .)) }}
listener.security.protocol.map: CLIENT:{{ $old }},EXTERNAL:{{ $old }},CONTROLLER:{{ trimPrefix "SASL_" $protocol }}
  {{- if include "sluice.securePort" . }},SECURE:{{ $protocol }}{{ end }}
controller.listener.names: CONTROLLER
{{- $peers := list }}
{{- if .Values.controllers.replicas }}
{{- range until (int .Values.controllers.replicas) }}
{{- $peers = append $peers (printf "100%d@%s:9093" . (include "sluice.host" (list $ "controller" .))) }}
{{- end }}
controller.quorum.voters: {{ join "," $peers }}
{{- else }}
{{- /* The first three pods are the seeds, so scaling beyond three restarts no broker. */}}
{{- range until (min 3 .Values.replicas | int) }}
{{- $peers = append $peers (print (include "sluice.host" (list $ "broker" .)) ":9093") }}
{{- end }}
sluice.seeds: {{ join "," $peers }}
{{- end }}
sluice.peer.secret.file: /etc/sluice/peer/secret
{{- if include "sluice.previousPeer" . }}
sluice.peer.previous.file: /etc/sluice/config/previous.properties
{{- end }}
sluice.http.monitoring.listeners: ":9404"
config.providers: env,dir
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
{{- if .Values.tls.enabled }}
ssl.keystore.type: PEM
ssl.keystore.location: /etc/sluice/tls{{ with .Values.tls.combinedKey }}/{{ . }}{{ end }}
ssl.truststore.type: PEM
ssl.truststore.location: /etc/sluice/tls/ca.crt
{{- end }}
{{- with .Values.objectStorage }}
{{- if .url }}
sluice.remote.url: {{ quote .url }}
sluice.remote.credentials: {{ .credentials }}
sluice.remote.storage.enable.default: {{ .enableByDefault }}
{{- range $key, $value := dict "endpoint" .endpoint "account" .account "region" .region "path.style" (toString .pathStyle) "upload.interval.ms" (int64 .uploadIntervalMs) }}
{{- if $value }}
sluice.remote.{{ $key }}: {{ quote $value }}
{{- end }}
{{- end }}
{{- if and .existingSecret (eq .credentials "file") }}
sluice.remote.credentials.file: /etc/sluice/object-storage/credentials
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The peer security that brokers accept besides the current one. It is empty unless a change is in progress. */}}
{{- define "sluice.previousPeer" -}}
{{- if .Values.peer.previousSecret }}
sluice.peer.secret.file=/etc/sluice/previous-peer/secret
{{- end }}
{{- if .Values.peer.allowPlaintext }}
listener.security.protocol.map=CLIENT:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT{{ if include "sluice.securePort" . }},SECURE:{{ include "sluice.protocol" . }}{{ end }}
{{- end }}
{{- end }}

{{- define "sluice.controller" -}}
{{ include "sluice.shared" . }}
process.roles: controller
listeners: CONTROLLER://:9093
{{- end }}

{{- define "sluice.broker" -}}
{{ include "sluice.shared" . }}
{{- if .Values.controllers.replicas }}
process.roles: broker
{{- end }}
{{- $ports := include "sluice.clientPorts" . | fromJsonArray }}
listeners: {{ range $ports }}{{ .listener }}://:{{ .port }},{{ end }}CONTROLLER://:9093{{ if .Values.external.enabled }},EXTERNAL://:9094{{ end }}
{{- if .Values.tls.enabled }}
listener.name.{{ lower (last $ports).listener }}.ssl.client.auth: {{ .Values.tls.clientAuth }}
{{- if and .Values.external.enabled (not (include "sluice.keepsOpen" .)) }}
listener.name.external.ssl.client.auth: {{ .Values.tls.clientAuth }}
{{- if .Values.external.tlsSecret }}
listener.name.external.ssl.keystore.location: /etc/sluice/external-tls
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.sasl.enabled }}
{{- $credential := printf "[name=%s,password=\"${env:SLUICE_PASSWORD}\"]" .Values.sasl.user }}
sluice.bootstrap.scram: SCRAM-SHA-256={{ $credential }},SCRAM-SHA-512={{ $credential }}
{{- end }}
{{- if include "sluice.keepsOpen" . }}
sluice.http.allow.anonymous: true
{{- end }}
{{- if .Values.console.enabled }}
sluice.http.listeners: "{{ if include "sluice.https" . }}https://{{ end }}:8080"
{{- $service := printf "%s-console" (include "sluice.name" .) }}
{{- $hosts := list $service (printf "%s.%s" $service .Release.Namespace) (printf "*.%s.svc" .Release.Namespace) }}
{{- $hosts = append $hosts (printf "*.%s.svc.%s" .Release.Namespace .Values.clusterDomain) }}
{{- if .Values.registry.enabled }}
{{- $service = printf "%s-registry" (include "sluice.name" .) }}
{{- $hosts = concat $hosts (list $service (printf "%s.%s" $service .Release.Namespace)) }}
{{- end }}
sluice.http.allowed.hosts: {{ concat $hosts .Values.console.hosts (list .Values.console.ingress.host) | compact | join "," | quote }}
{{- if not (include "sluice.login" .) }}
sluice.console.allow.remote: true
{{- end }}
{{- end }}
{{- if .Values.registry.enabled }}
sluice.schema.registry.listeners: "{{ range $i, $port := $ports }}{{ if $i }},{{ end }}{{ if .https }}https://{{ end }}:{{ .registry }}{{ end }}"
{{- end }}
{{- end }}

{{/* The settings that .Values.config may override. */}}
{{- define "sluice.defaults" -}}
{{- /* Images before 0.13 default to 1. An explicit 1 would keep the topics of a single broker from growing with replicas. */}}
{{- if ge (int .Values.replicas) 3 }}
default.replication.factor: 3
{{- end }}
{{- /* The image opens this port on all interfaces. kubectl port-forward reaches loopback. */}}
sluice.http.listeners: 127.0.0.1:8080
{{- if .Values.sasl.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:{{ .Values.sasl.user }}
sluice.http.metrics: authorized
{{- end }}
{{- end }}

{{/* The secret values of .Values.config as JSON. A value that refers to a provider holds no secret itself. */}}
{{- define "sluice.secretConfig" -}}
{{- $found := dict }}
{{- range $key, $value := .Values.config }}
{{- $secret := regexMatch `(^|\.)(password|passphrase|secret|secret\.key|jaas\.config|keystore\.key|bootstrap\.scram|user\.info)$` $key }}
{{- if and $secret $value (not (contains "${" (toString $value))) }}
{{- $_ := set $found $key (ternary (toString $value) (toJson $value) (kindIs "string" $value)) }}
{{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{/* Helm reads an unquoted number as a float64, which rounds whole numbers from 2^53 on. This takes a value's name and the value. */}}
{{- define "sluice.checkNumbers" -}}
{{- $value := index . 1 }}
{{- if or (kindIs "map" $value) (kindIs "slice" $value) }}
{{- range $key, $inner := $value }}{{ include "sluice.checkNumbers" (list (printf "%s[%v]" (first $) $key) $inner) }}{{ end }}
{{- else if and (kindIs "float64" $value) (ge (maxf $value (subf 0 $value)) 9007199254740992.0) }}
{{- fail (printf "put the value of %s in quotes: Helm rounds such a large number" (first .)) }}
{{- end }}
{{- end }}

{{/* Takes the root context and the role: broker or controller. */}}
{{- define "sluice.properties" -}}
{{- $role := last . }}
{{- with first . }}
{{- $managed := include (print "sluice." $role) . | fromYaml }}
{{- $settings := mergeOverwrite (include "sluice.defaults" . | fromYaml) $managed }}
{{- $reserved := list "node.id" "broker.id" "advertised.listeners" "sluice.peer.listener" "sluice.peer.advertised" "ssl.client.auth" "sluice.seeds" }}
{{- range $key, $value := .Values.config }}
{{- if or (hasKey $managed $key) (has $key $reserved) }}
{{- fail (printf "remove %s from config: the chart sets it from its other values" $key) }}
{{- end }}
{{- if and (has $key (list "sluice.remote.access.key.id" "sluice.remote.secret.access.key")) (not (hasPrefix "${" (toString $value))) }}
{{- fail (printf "remove %s from config, which is stored in a ConfigMap: use objectStorage.existingSecret" $key) }}
{{- end }}
{{- include "sluice.checkNumbers" (list (print $key " in config") $value) }}
{{- $_ := set $settings $key $value }}
{{- end }}
{{- if and (include "sluice.keepsOpen" .) (get $settings "authorizer.class.name") }}
{{- $_ := set $settings "super.users" (list (get $settings "super.users") "User:ANONYMOUS" | compact | join ";") }}
{{- end }}
{{- range $key, $_ := include "sluice.secretConfig" . | fromJson }}
{{- $_ := set $settings $key (printf "${dir:/etc/sluice/secret-config:%s}" $key) }}
{{- end }}
{{- /* toJson prints large numbers without an exponent. */}}
{{- range $key, $value := $settings }}
{{ $key }}={{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
{{- end }}

{{/* The settings of the command line. */}}
{{- define "sluice.client" -}}
security.protocol={{ include "sluice.protocol" . }}
{{- if .Values.tls.enabled }}
ssl.ca.location=/etc/sluice/tls/ca.crt
{{- if eq .Values.tls.clientAuth "required" }}
ssl.certificate.location=/etc/sluice/tls/tls.crt
ssl.key.location=/etc/sluice/tls/tls.key
{{- end }}
{{- end }}
{{- end }}

{{/* These take the root context and the role. The name does not depend on the list of node ports, so scaling restarts no pod. */}}
{{- define "sluice.files" -}}
{{ ternary "server" "controller" (eq (last .) "broker") }}.properties: |
  {{- include "sluice.properties" . | trim | nindent 2 }}
{{- with include "sluice.previousPeer" (first .) }}
previous.properties: |
  {{- trim . | nindent 2 }}
{{- end }}
{{- if eq (last .) "broker" }}
client.properties: |
  {{- include "sluice.client" (first .) | nindent 2 }}
{{- end }}
{{- end }}

{{- define "sluice.nodePorts" -}}
{{ with (first .).Values.external }}{{ if and (eq (last $) "broker") .enabled (ne .type "LoadBalancer") }}{{ .firstNodePort }}{{ end }}{{ end }}
{{- end }}

{{- define "sluice.configName" -}}
{{ include "sluice.name" (first .) }}-{{ last . }}-{{ print (include "sluice.files" .) (include "sluice.nodePorts" .) | sha256sum | trunc 10 }}
{{- end }}

{{- define "sluice.secretConfigName" -}}
{{ include "sluice.name" . }}-secret-config-{{ include "sluice.secretConfig" . | sha256sum | trunc 10 }}
{{- end }}
