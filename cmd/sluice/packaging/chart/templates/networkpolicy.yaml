{{- if .Values.networkPolicy.enabled }}
{{- $servers := dict "podSelector" (include "sluice.servers" . | fromYaml) }}
{{- $hooks := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "sluice-hook" "app.kubernetes.io/instance" .Release.Name)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.name" . }}
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  podSelector: {{ toJson $servers.podSelector }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ list $servers | toJson }}
    - from: {{ prepend .Values.networkPolicy.clients $hooks | toJson }}
      ports: [{port: 9092}, {port: 8080}, {port: 8081}]
    - from: {{ prepend .Values.networkPolicy.monitoring $hooks | toJson }}
      ports: [{port: 9404}]
    {{- if and .Values.external.enabled (ne .Values.external.type "PortForward") }}
    - ports: [{port: 9094}]
    {{- end }}
{{- end }}
