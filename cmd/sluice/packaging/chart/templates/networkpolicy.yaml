{{- $access := include "sluice.access" . | fromJson }}
{{- if $access.enabled }}
{{- $clientPorts := list (dict "port" 8080) }}
{{- $registryPorts := list }}
{{- range include "sluice.clientPorts" . | fromJsonArray }}
{{- $clientPorts = concat (list (dict "port" (int .port))) $clientPorts (list (dict "port" (int .registry))) }}
{{- $registryPorts = append $registryPorts (dict "port" (int .registry)) }}
{{- end }}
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
      ports: {{ toJson $clientPorts }}
    {{- end }}
    {{- with $access.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 9404}]
    {{- end }}
    # Istio's ambient mode gives the kubelet's probes these sources, which no other machine can use.
    - from: [{ipBlock: {cidr: 169.254.7.127/32}}, {ipBlock: {cidr: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}}]
      ports: [{port: 9404}]
    {{- if and .Values.external.enabled (ne .Values.external.type "PortForward") }}
    - ports: [{port: 9094}]
    {{- end }}
    {{- range $service, $ports := dict "console" (list (dict "port" 8080)) "registry" $registryPorts }}
    {{- with get $.Values $service }}
    {{- $published := or (ne .service.type "ClusterIP") (dig "ingress" "host" "" .) }}
    {{- if and .enabled $published $auto }}
    - ports: {{ toJson $ports }}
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
    - ports: {{ toJson $clientPorts }}
{{- end }}
{{- end }}
