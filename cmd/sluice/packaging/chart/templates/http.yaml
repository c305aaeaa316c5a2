{{- $name := include "sluice.name" . }}
{{- range $service := list "console" "registry" }}
{{- with get $.Values $service }}
{{- if .enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $service }}
  {{- include "sluice.metadata" $ | nindent 2 }}
  annotations: {{ toJson .service.annotations }}
spec:
  type: {{ .service.type }}
  {{- if eq $service "console" }}
  # Each broker has its own sessions.
  sessionAffinity: ClientIP
  {{- end }}
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
  ports:
    {{- if eq $service "console" }}
    - {name: console, port: 8080, targetPort: console, appProtocol: http{{ if include "sluice.https" $ }}s{{ end }}}
    {{- else }}
    {{- range include "sluice.clientPorts" $ | fromJsonArray }}
    - {name: {{ .registryName }}, port: {{ .registry }}, targetPort: {{ .registryName }}, appProtocol: http{{ if .https }}s{{ end }}}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.console.ingress }}
{{- if .host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-console
  {{- include "sluice.metadata" $ | nindent 2 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - {hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecret }}}
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $name }}-console, port: {name: console}}}}
{{- end }}
{{- end }}
