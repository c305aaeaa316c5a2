{{- $name := include "sluice.name" . }}
{{- with .Values.external }}
{{- if and .enabled (ne .type "PortForward") }}
{{- range $id := until (int $.Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  {{- include "sluice.metadata" $ | nindent 2 }}
  annotations: {{ toJson $.Values.external.annotations | replace "{id}" (toString $id) }}
spec:
  {{- include "sluice.externalService" (list $ (add $.Values.external.firstNodePort $id)) | nindent 2 }}
  # A broker can lead partitions while it is not ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
{{- end }}
{{- if .bootstrap.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external
  {{- include "sluice.metadata" $ | nindent 2 }}
  annotations: {{ merge (dict) .bootstrap.annotations .annotations | toJson | replace "{id}" "bootstrap" }}
spec:
  {{- include "sluice.externalService" (list $ .bootstrap.nodePort) | nindent 2 }}
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
