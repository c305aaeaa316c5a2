{{/* Names are cut to 48 characters, which leaves space for suffixes in a DNS label. */}}
{{- define "sluice.name" -}}
{{ ternary .Release.Name (printf "%s-sluice" .Release.Name) (contains "sluice" .Release.Name) | trunc 48 | trimSuffix "-" }}
{{- end }}

{{/* The DNS domain of the pods. */}}
{{- define "sluice.domain" -}}
{{ include "sluice.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "sluice.selector" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sluice.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "sluice.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "sluice.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}
