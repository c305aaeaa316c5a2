{{/* What a server's container shares with the hook that checks its configuration. Both take the root context and the role. */}}

{{/* The Secrets to mount, by their directory in /etc/sluice, as JSON. */}}
{{- define "sluice.secrets" -}}
{{- $broker := eq (last .) "broker" }}
{{- with first . }}
{{- $external := and $broker .Values.external.enabled }}
{{- $storageSecret := and .Values.objectStorage.url .Values.objectStorage.existingSecret }}
{{- $secrets := dict "peer" (.Values.peer.existingSecret | default (printf "%s-peer" (include "sluice.name" .))) }}
{{- with .Values.peer.previousSecret }}
{{- $_ := set $secrets "previous-peer" . }}
{{- end }}
{{- if .Values.tls.enabled }}
{{- $_ := set $secrets "tls" (required "tls.enabled needs tls.existingSecret" .Values.tls.existingSecret) }}
{{- end }}
{{- if and $external .Values.external.tlsSecret }}
{{- $_ := set $secrets "external-tls" .Values.external.tlsSecret }}
{{- end }}
{{- if and $storageSecret (eq .Values.objectStorage.credentials "file") }}
{{- $_ := set $secrets "object-storage" $storageSecret }}
{{- end }}
{{- if include "sluice.secretConfig" . | fromJson }}
{{- $_ := set $secrets "secret-config" (include "sluice.secretConfigName" .) }}
{{- end }}
{{- toJson $secrets }}
{{- end }}
{{- end }}

{{/* The variables that hold settings. They follow POD_INDEX. */}}
{{- define "sluice.serverEnv" -}}
{{- $role := last . }}
{{- with first . }}
{{- $broker := eq $role "broker" }}
{{- $host := include "sluice.host" (list . $role "$(POD_INDEX)") }}
{{- $walSize := and $broker .Values.storage.walSize }}
{{- $external := and $broker .Values.external.enabled }}
{{- $nodePorts := ne (include "sluice.nodePorts" (list . $role)) "" }}
{{- $storageSecret := and .Values.objectStorage.url .Values.objectStorage.existingSecret -}}
- name: KAFKA_NODE_ID
  value: {{ if not $broker }}100{{ end }}$(POD_INDEX)
{{- if $walSize }}
- name: KAFKA_SLUICE_WAL_DIR
  value: /var/lib/sluice-wal/log
{{- end }}
{{- $advertised := list (printf "CONTROLLER://%s:9093" $host) }}
{{- if $broker }}
{{- range include "sluice.clientPorts" . | fromJsonArray | reverse }}
{{- $advertised = prepend $advertised (printf "%s://%s:%s" .listener $host .port) }}
{{- end }}
{{- end }}
{{- if $external }}
{{- $externalHost := .Values.external.host | default (ternary "127.0.0.1" "" (eq .Values.external.type "PortForward")) }}
{{- if not $externalHost }}
- name: NODE_IP
  valueFrom: {fieldRef: {fieldPath: status.hostIP}}
{{- end }}
{{- /* Kubernetes cannot add the ordinal to a port, so the ConfigMap lists the ports. */}}
{{- $port := ternary "${dir:/etc/sluice/config:node-port-$(POD_INDEX)}" .Values.external.port $nodePorts }}
{{- $advertised = append $advertised (print "EXTERNAL://" (replace "{id}" "$(POD_INDEX)" $externalHost | default "$(NODE_IP)") ":" $port) }}
{{- end }}
- name: KAFKA_ADVERTISED_LISTENERS
  value: {{ join "," $advertised | quote }}
{{- if and $storageSecret (eq .Values.objectStorage.credentials "static") }}
{{- if not (hasPrefix "azblob:" .Values.objectStorage.url) }}
- name: KAFKA_SLUICE_REMOTE_ACCESS_KEY_ID
  valueFrom: {secretKeyRef: {name: {{ quote $storageSecret }}, key: access-key-id}}
{{- end }}
- name: KAFKA_SLUICE_REMOTE_SECRET_ACCESS_KEY
  valueFrom: {secretKeyRef: {name: {{ quote $storageSecret }}, key: secret-access-key}}
{{- end }}
{{- end }}
{{- end }}
