{{- $name := include "sluice.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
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
{{- if .Values.controllers.replicas }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.controllerName" . }}
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.controllerSelector" . | nindent 4 }}
  ports:
    - {name: peer, port: 9093, targetPort: peer}
{{- end }}
