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
    {{- include "sluice.servicePorts" $ | trim | nindent 4 }}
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
    {{- include "sluice.servicePorts" $ | trim | nindent 4 }}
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

{{- /* A Service's address outlasts its pod, so no client or peer waits for a cached name to expire. */}}
{{- $first := include "sluice.ownService" (list . "broker" 0) }}
{{- $wanted := include "sluice.perBroker" . }}
{{- /* They stay in the release while a pod advertises one. A service mesh may have put its own container first. */}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name }}
{{- $text := toJson .spec.containers }}
{{- range $role := list "broker" "controller" }}
{{- $wanted = or $wanted (contains (printf "://%s.%s.svc." (include "sluice.ownService" (list $ $role "$(POD_INDEX)")) $.Release.Namespace) $text) }}
{{- end }}
{{- end }}
{{- end }}
{{- /* If an upgrade adds them, a rollback would delete them before it has replaced the pods. */}}
{{- $running := lookup "v1" "Service" .Release.Namespace $first }}
{{- $keep := or (and .Release.IsUpgrade (not $running)) (dig "metadata" "annotations" "helm.sh/resource-policy" "" $running) }}
{{- range $role, $count := ternary (dict) (dict "broker" .Values.replicas "controller" .Values.controllers.replicas) (empty $wanted) }}
{{- $broker := eq $role "broker" }}
{{- range until (int $count) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.ownService" (list $ $role .) }}
  {{- include "sluice.metadata" $ | nindent 2 }}
  {{- if $keep }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include (ternary "sluice.selector" "sluice.controllerSelector" $broker) $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include (ternary "sluice.name" "sluice.controllerName" $broker) $ }}-{{ . }}
  ports:
    {{- if $broker }}
    {{- include "sluice.servicePorts" $ | trim | nindent 4 }}
    {{- /* A broker names its registry by the host that it advertises. */}}
    {{- if $.Values.registry.enabled }}
    {{- range include "sluice.clientPorts" $ | fromJsonArray }}
    - {name: {{ .registryName }}, port: {{ .registry }}, targetPort: {{ .registryName }}}
    {{- end }}
    {{- end }}
    {{- end }}
    - {name: peer, port: 9093, targetPort: peer}
{{- end }}
{{- end }}
