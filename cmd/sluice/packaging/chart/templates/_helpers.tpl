{{/* Names are cut to 48 characters, which leaves space for suffixes in a DNS label. */}}
{{- define "sluice.name" -}}
{{ ternary .Release.Name (printf "%s-sluice" .Release.Name) (contains "sluice" .Release.Name) | trunc 48 | trimSuffix "-" }}
{{- end }}

{{/* The DNS domain of the pods. */}}
{{- define "sluice.domain" -}}
{{ include "sluice.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "sluice.selector" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sluice.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "sluice.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "sluice.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}

{{/* Each is empty unless its value is set. --reuse-values from an earlier chart lacks both. */}}
{{- define "sluice.securePort" -}}
{{ if (.Values.securePort).enabled }}true{{ end }}
{{- end }}

{{- define "sluice.keepsOpen" -}}
{{ if (.Values.securePort).keepOpenPort }}true{{ end }}
{{- end }}

{{/* Not empty if the console and port 8081 use HTTPS. */}}
{{- define "sluice.https" -}}
{{ if and .Values.tls.enabled (not (include "sluice.keepsOpen" .)) }}true{{ end }}
{{- end }}

{{/*
The ports for clients inside the cluster, as JSON. The last one has the settings of tls and sasl.
A listener keeps its name through a rolling restart, because a broker lists only the others that have the client's listener.
*/}}
{{- define "sluice.clientPorts" -}}
{{- $secure := include "sluice.securePort" . }}
{{- $ports := list }}
{{- if or (not $secure) (include "sluice.keepsOpen" .) }}
{{- $ports = append $ports (dict "listener" "CLIENT" "name" "kafka" "port" "9092" "registryName" "registry" "registry" "8081" "https" (include "sluice.https" .)) }}
{{- end }}
{{- if $secure }}
{{- $ports = append $ports (dict "listener" "SECURE" "name" "kafka-secure" "port" "9095" "registryName" "registry-secure" "registry" "8082" "https" .Values.tls.enabled) }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{- define "sluice.clientPort" -}}
{{ (include "sluice.clientPorts" . | fromJsonArray | last).port }}
{{- end }}

{{- define "sluice.servicePorts" -}}
{{- range include "sluice.clientPorts" . | fromJsonArray }}
- {name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}}
{{- end }}
{{- end }}

{{/* A StatefulSet's name has at most 52 characters. */}}
{{- define "sluice.controllerName" -}}
{{ include "sluice.name" . | trunc 41 | trimSuffix "-" }}-controller
{{- end }}

{{- define "sluice.controllerDomain" -}}
{{ include "sluice.controllerName" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "sluice.controllerSelector" -}}
app.kubernetes.io/name: sluice-controller
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects brokers and controllers. */}}
{{- define "sluice.servers" -}}
matchLabels:
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
matchExpressions:
  - {key: app.kubernetes.io/name, operator: In, values: [sluice, sluice-controller]}
{{- end }}

{{- define "sluice.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary (include "sluice.name" .) "default" .Values.serviceAccount.create) }}
{{- end }}

{{/* Not empty if clients must log in. */}}
{{- define "sluice.login" -}}
{{ if and (or .Values.sasl.enabled (eq .Values.tls.clientAuth "required")) (not (include "sluice.keepsOpen" .)) }}true{{ end }}
{{- end }}

{{/* Not empty if the nodes have an authorizer.class.name, even an empty one. */}}
{{- define "sluice.authorizer" -}}
{{ if or .Values.sasl.enabled (hasKey (.Values.config | default dict) "authorizer.class.name") (contains "AUTHORIZER_CLASS_NAME" (toJson .Values.extraEnv)) }}true{{ end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "sluice.container" -}}
{{- with .Values.image -}}
image: "{{ required "set image.repository to where you pushed the image" .repository }}
  {{- if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext: {{ toJson .Values.containerSecurityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "sluice.pod" -}}
# A Service named kafka would otherwise inject KAFKA_* variables.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
{{- end }}

{{/* Beside a proxy that is an ordinary container, a Job never ends, and a stopping broker loses its peers. */}}
{{- define "sluice.meshAnnotations" -}}
{{- if semverCompare ">=1.29.0-0" .Capabilities.KubeVersion.Version -}}
sidecar.istio.io/nativeSidecar: "true"
config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
{{- end }}
{{- end }}

{{/* The variables with which the command line logs in. */}}
{{- define "sluice.clientEnv" -}}
{{- if .Values.sasl.enabled -}}
- name: SLUICE_USER
  value: {{ quote .Values.sasl.user }}
- name: SLUICE_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ required "sasl.enabled needs sasl.existingSecret" .Values.sasl.existingSecret | quote }}
      key: password
{{- end }}
{{- end }}

{{/* Takes the root context and a node port. */}}
{{- define "sluice.externalService" -}}
{{- $nodePort := last . }}
{{- with (first .).Values.external -}}
type: {{ .type }}
{{- if eq .type "LoadBalancer" }}
loadBalancerSourceRanges: {{ toJson .sourceRanges }}
{{- end }}
ports:
  - {name: external, port: {{ .port }}, targetPort: external{{ if eq .type "NodePort" }}, nodePort: {{ $nodePort }}{{ end }}}
{{- end }}
{{- end }}

{{/* Not empty if brokers and controllers advertise Services of their own. Existing certificates lack those names. */}}
{{- define "sluice.perBroker" -}}
{{- $chosen := .Values.service.perBroker }}
{{- if kindIs "bool" $chosen | ternary $chosen (not .Values.tls.enabled) }}true{{ end }}
{{- end }}

{{/* These take the root context, the role and the ordinal. */}}
{{- define "sluice.ownService" -}}
{{ if eq (index . 1) "broker" }}{{ include "sluice.name" (first .) }}-broker{{ else }}{{ include "sluice.controllerName" (first .) }}{{ end }}-{{ last . }}
{{- end }}

{{- define "sluice.host" -}}
{{- $root := first . }}
{{- if include "sluice.perBroker" $root -}}
{{ include "sluice.ownService" . }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- else if eq (index . 1) "broker" -}}
{{ include "sluice.name" $root }}-{{ last . }}.{{ include "sluice.domain" $root }}
{{- else -}}
{{ include "sluice.controllerName" $root }}-{{ last . }}.{{ include "sluice.controllerDomain" $root }}
{{- end }}
{{- end }}

{{/* Maps the ids of stoppedNodes to their pods, as JSON. */}}
{{- define "sluice.stoppedPods" -}}
{{- $pods := dict }}
{{- range .Values.stoppedNodes }}
{{- $id := int . }}
{{- if lt $id (int $.Values.replicas) }}
{{- $_ := set $pods (toString $id) (print (include "sluice.name" $) "-" $id) }}
{{- else if and (ge $id 1000) (lt $id (add 1000 $.Values.controllers.replicas | int)) }}
{{- $_ := set $pods (toString $id) (print (include "sluice.controllerName" $) "-" (sub $id 1000)) }}
{{- else }}
{{- fail (printf "stoppedNodes has %d, which is the id of no broker or controller" $id) }}
{{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/* A hook's Job up to the common fields of its pod. It takes the root context, the Job's suffix and Helm's events. */}}
{{- define "sluice.job" -}}
{{- $job := index . 1 }}
{{- $events := last . }}
{{- with first . -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "sluice.name" . }}-{{ $job }}
  {{- include "sluice.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    {{- if eq $job "apply" }}
    # It follows the Job that restarts the pods.
    helm.sh/hook-weight: "1"
    {{- end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ ternary 2 0 (eq $job "roll") }}
  # Helm does not remove a hook at uninstallation.
  ttlSecondsAfterFinished: 3600
  {{- if eq $job "roll" }}
  # At its timeout, Helm deletes the Job's account. No further pod could be created, so the Job would stay active.
  # Nor does a retry change a refusal.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [4, 5]}}
  {{- end }}
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/name" "sluice-hook" "app.kubernetes.io/instance" .Release.Name) .Values.podLabels | toJson }}
      annotations: {{ merge (dict) (.Values.hooks.podAnnotations | default dict) (include "sluice.meshAnnotations" . | fromYaml) | toJson }}
    spec:
      {{- include "sluice.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with .Values.affinity.nodeAffinity }}
      affinity: {nodeAffinity: {{ toJson . }}}
      {{- end }}
{{- end }}
{{- end }}
