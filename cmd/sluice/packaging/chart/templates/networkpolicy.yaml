{{- $access := include "sluice.access" . | fromJson }}
{{- if $access.enabled }}
{{- $servers := dict "podSelector" (include "sluice.servers" . | fromYaml) }}
{{- $hooks := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "sluice-hook" "app.kubernetes.io/instance" .Release.Name)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.name" . }}
  {{- include "sluice.metadata" . | nindent 2 }}
  annotations:
    sluice/closed-ports: {{ join "," $access.closed | quote }}
spec:
  podSelector: {{ toJson $servers.podSelector }}
  policyTypes: [Ingress]
  ingress:
    {{- $auto := not (kindIs "bool" (.Values.networkPolicy | default dict).enabled) }}
    {{- $namespace := dict "podSelector" dict }}
    {{- $clients := hasKey $access "clients" | ternary $access.clients (list $namespace) }}
    # This names no ports, because a service mesh may tunnel through one of its own, and config may open others.
    - from: {{ and $auto (has $namespace $clients) | ternary (list $namespace) (list $servers $hooks) | toJson }}
    {{- /* A rule with an empty list of peers would admit everyone. */}}
    {{- with $clients }}
    - from: {{ toJson . }}
      ports: [{port: 9092}, {port: 8080}, {port: 8081}]
    {{- end }}
    {{- with $access.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 9404}]
    {{- end }}
    {{- if and .Values.external.enabled (ne .Values.external.type "PortForward") }}
    - ports: [{port: 9094}]
    {{- end }}
    {{- range $service, $port := dict "console" 8080 "registry" 8081 }}
    {{- with get $.Values $service }}
    {{- $published := or (ne .service.type "ClusterIP") (dig "ingress" "host" "" .) }}
    {{- if and .enabled $published $auto }}
    - ports: [{port: {{ $port }}}]
    {{- end }}
    {{- end }}
    {{- end }}
{{- if not (hasKey $access "clients") }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.name" . }}-logins
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  # An upgrade that turns logins on opens each broker only once its pod is replaced.
  podSelector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
    matchExpressions: [{key: sluice/anonymous, operator: DoesNotExist}]
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9092}, {port: 8080}, {port: 8081}]
{{- end }}
{{- end }}
