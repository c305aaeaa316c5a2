{{/* The settings that must agree with the pod and the Services. */}}
{{- define "sluice.managed" -}}
{{- $protocol := include "sluice.protocol" . }}
{{- /* The first three pods are the seeds, so scaling beyond three restarts no broker. */}}
{{- $seeds := list }}
{{- range until (min 3 .Values.replicas | int) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:9093" (include "sluice.name" $) . (include "sluice.domain" $)) }}
{{- end }}
log.dirs: /var/lib/sluice/data
listeners: CLIENT://:9092,CONTROLLER://:9093{{ if .Values.external.enabled }},EXTERNAL://:9094{{ end }}
listener.security.protocol.map: CLIENT:{{ $protocol }},EXTERNAL:{{ $protocol }},CONTROLLER:{{ trimPrefix "SASL_" $protocol }}
controller.listener.names: CONTROLLER
sluice.seeds: {{ join "," $seeds }}
sluice.peer.secret.file: /etc/sluice/peer/secret
sluice.http.monitoring.listeners: ":9404"
config.providers: env,dir
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
{{- if .Values.tls.enabled }}
ssl.keystore.type: PEM
{{- if .Values.tls.combinedKey }}
ssl.keystore.location: /etc/sluice/tls/{{ .Values.tls.combinedKey }}
{{- else }}
ssl.keystore.key: ${dir:/etc/sluice/tls:tls.key}
ssl.keystore.certificate.chain: ${dir:/etc/sluice/tls:tls.crt}
{{- end }}
ssl.truststore.type: PEM
ssl.truststore.location: /etc/sluice/tls/ca.crt
listener.name.client.ssl.client.auth: {{ .Values.tls.clientAuth }}
{{- if .Values.external.enabled }}
listener.name.external.ssl.client.auth: {{ .Values.tls.clientAuth }}
{{- end }}
{{- end }}
{{- if .Values.sasl.enabled }}
{{- $credential := printf "[name=%s,password=\"${env:SLUICE_PASSWORD}\"]" .Values.sasl.user }}
sluice.bootstrap.scram: SCRAM-SHA-256={{ $credential }},SCRAM-SHA-512={{ $credential }}
{{- end }}
{{- end }}

{{/* The settings that .Values.config may override. */}}
{{- define "sluice.defaults" -}}
default.replication.factor: {{ min 3 .Values.replicas }}
{{- if .Values.sasl.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:{{ .Values.sasl.user }}
{{- end }}
{{- end }}

{{- define "sluice.properties" -}}
{{- $managed := include "sluice.managed" . | fromYaml }}
{{- $settings := merge (include "sluice.defaults" . | fromYaml) $managed }}
{{- $reserved := list "node.id" "broker.id" "advertised.listeners" "sluice.peer.listener" "sluice.peer.advertised" "ssl.client.auth" }}
{{- range $key, $value := .Values.config }}
{{- if or (hasKey $managed $key) (has $key $reserved) }}
{{- fail (printf "remove %s from config: the chart sets it from its other values" $key) }}
{{- end }}
{{- $_ := set $settings $key $value }}
{{- end }}
{{- /* toJson prints large numbers without an exponent. */}}
{{- range $key, $value := $settings }}
{{ $key }}={{ ternary (toString $value) (toJson $value) (kindIs "string" $value) | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
