apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}
  {{- include "sluice.metadata" . | nindent 2 }}
data:
  server.properties: |
    {{- include "sluice.properties" (list . "broker") | trim | nindent 4 }}
  {{- if .Values.controllers.replicas }}
  controller.properties: |
    {{- include "sluice.properties" (list . "controller") | trim | nindent 4 }}
  {{- end }}
  {{- with include "sluice.previousPeer" . }}
  previous.properties: |
    {{- trim . | nindent 4 }}
  {{- end }}
  {{- if and .Values.external.enabled (eq .Values.external.type "NodePort") }}
  {{- range until (int .Values.replicas) }}
  node-port-{{ . }}: {{ add $.Values.external.firstNodePort . | quote }}
  {{- end }}
  {{- end }}
  client.properties: |
    security.protocol={{ include "sluice.protocol" . }}
    {{- if .Values.tls.enabled }}
    ssl.ca.location=/etc/sluice/tls/ca.crt
    {{- if eq .Values.tls.clientAuth "required" }}
    ssl.certificate.location=/etc/sluice/tls/tls.crt
    ssl.key.location=/etc/sluice/tls/tls.key
    {{- end }}
    {{- end }}
