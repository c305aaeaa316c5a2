apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}
  {{- include "sluice.metadata" . | nindent 2 }}
data:
  server.properties: |
    {{- include "sluice.properties" . | trim | nindent 4 }}
  client.properties: |
    security.protocol={{ include "sluice.protocol" . }}
    {{- if .Values.tls.enabled }}
    ssl.ca.location=/etc/sluice/tls/ca.crt
    {{- if eq .Values.tls.clientAuth "required" }}
    ssl.certificate.location=/etc/sluice/tls/tls.crt
    ssl.key.location=/etc/sluice/tls/tls.key
    {{- end }}
    {{- end }}
