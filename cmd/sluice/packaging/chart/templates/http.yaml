{{- $name := include "sluice.name" . }}
{{- range $service, $port := dict "console" 8080 "registry" 8081 }}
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
    - {name: {{ $service }}, port: {{ $port }}, targetPort: {{ $service }}, appProtocol: {{ ternary "https" "http" $.Values.tls.enabled }}}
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
