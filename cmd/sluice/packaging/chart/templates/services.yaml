{{- $name := include "sluice.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Brokers must reach each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: peer, port: 9093, targetPort: peer}
{{- if .Values.external.enabled }}
{{- if not (contains "{id}" .Values.external.host) }}
{{- fail "external.host must contain {id}, as in broker-{id}.example.com" }}
{{- end }}
{{- if not (or .Values.sasl.enabled (eq .Values.tls.clientAuth "required") .Values.external.allowAnonymous) }}
{{- fail "external clients would have full access: set sasl.enabled, tls.clientAuth=required or external.allowAnonymous" }}
{{- end }}
{{- range $id := until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  {{- include "sluice.metadata" $ | nindent 2 }}
  annotations: {{ toJson $.Values.external.annotations | replace "{id}" (toString $id) }}
spec:
  type: LoadBalancer
  # A broker can lead partitions while it is not ready.
  publishNotReadyAddresses: true
  loadBalancerSourceRanges: {{ toJson $.Values.external.sourceRanges }}
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - {name: external, port: {{ $.Values.external.port }}, targetPort: external}
{{- end }}
{{- end }}
