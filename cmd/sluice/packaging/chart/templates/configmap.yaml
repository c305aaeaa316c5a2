{{- /* A changed configuration gets a new name, because a running pod lacks the volumes and variables that it may need. */}}
{{- $current := list (include "sluice.secretConfigName" .) }}
{{- range $role := compact (list "broker" (ternary "controller" "" (gt (int .Values.controllers.replicas) 0))) }}
{{- $current = append $current (include "sluice.configName" (list $ $role)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ last $current }}
  {{- include "sluice.metadata" $ | nindent 2 }}
data:
  {{- include "sluice.files" (list $ $role) | nindent 2 }}
  {{- if include "sluice.nodePorts" (list $ $role) }}
  {{- range until (int $.Values.replicas) }}
  node-port-{{ . }}: {{ add $.Values.external.firstNodePort . | quote }}
  {{- end }}
  {{- end }}
{{- end }}

{{- /* An earlier configuration stays in the release while a pod mounts it, so that the pod can start again after a reboot. */}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name) (has (dig "metadata" "labels" "app.kubernetes.io/name" "" .) (list "sluice" "sluice-controller")) }}
{{- range .spec.volumes }}
{{- $kind := get (dict "config" "ConfigMap" "secret-config" "Secret") .name }}
{{- $name := dig "configMap" "name" (dig "secret" "secretName" "" .) . }}
{{- if and $kind $name (not (has $name $current)) }}
{{- $current = append $current $name }}
{{- with lookup "v1" $kind $.Release.Namespace $name }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name }}
---
{{ dict "apiVersion" "v1" "kind" $kind "data" .data "metadata" (include "sluice.metadata" $ | fromYaml | merge (dict "name" $name)) | toYaml }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* It is never left out, because Helm does not delete what only a failed upgrade has created. */}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" $ }}-stopped
  {{- include "sluice.metadata" $ | nindent 2 }}
data:
  ids: {{ include "sluice.stoppedPods" . | fromJson | keys | sortAlpha | join "," | quote }}
