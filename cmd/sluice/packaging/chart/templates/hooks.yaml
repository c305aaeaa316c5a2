{{- $name := include "sluice.name" . }}
{{- $controllers := include "sluice.controllerName" . }}
{{- $before := "pre-upgrade" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- /* The permissions are hooks too, so that they exist before an upgrade applies anything, and only while a hook runs. */}}
{{- $annotations := dict "helm.sh/hook" (print $before ",pre-rollback," $after) "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := merge (dict "name" (print $name "-hooks") "annotations" $annotations) (include "sluice.metadata" . | fromYaml) | toJson -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}, {{ $controllers }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [""], resources: [services], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], resourceNames: [{{ $name }}], verbs: [get]}
  # Some clusters require the permission to delete an object for a change of its owners.
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-formed], verbs: [create, patch, delete]}
  {{- $pods := list }}
  {{- range until (int .Values.replicas) }}{{ $pods = append $pods (print $name "-" .) }}{{ end }}
  {{- range until (int .Values.controllers.replicas) }}{{ $pods = append $pods (print $controllers "-" .) }}{{ end }}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-hooks}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-hooks, namespace: {{ quote .Release.Namespace }}}
{{- range $job, $events := dict "check-scale" $before "check-rollback" "pre-rollback" "roll" $after }}
{{- with $ }}
---
{{ include "sluice.job" (list . $job $events) }}
      serviceAccountName: {{ $name }}-hooks
      containers:
        - name: {{ $job }}
          {{- include "sluice.container" . | nindent 10 }}
          resources: {{ toJson .Values.hooks.resources }}
          {{- if eq $job "roll" }}
          args: [kubernetes, roll, {{ quote .Release.Name }}, {{ if .Values.controllers.replicas }}{{ $controllers }}, {{ end }}{{ $name }}
            {{- range include "sluice.stoppedPods" . | fromJson }}, --stopped={{ . }}{{ end }}
          {{- else }}
          args: [kubernetes, check-scale, {{ quote .Release.Name }}, {{ $name }}, {{ $controllers }},
            --to={{ .Values.replicas }}, --controllers={{ .Values.controllers.replicas }}
          {{- end }}, {{ include "sluice.hookFlags" . }}]
          env:
            - name: SLUICE_REVISION
              value: {{ include "sluice.revision" (list . (eq $job "check-rollback")) | quote }}
            {{- include "sluice.hookEnv" . | nindent 12 }}
          {{- if .Values.tls.enabled }}
          volumeMounts: [{name: tls, mountPath: /etc/sluice/tls, readOnly: true}]
      # Argo CD also runs this hook before the first installation.
      volumes: [{name: tls, secret: {secretName: {{ quote .Values.tls.existingSecret }}, defaultMode: 0440, optional: true}}]
          {{- end }}
{{- end }}
{{- end }}

{{- /* The flags and the variables with which a hook connects to the brokers. */}}
{{- define "sluice.hookFlags" -}}
--timeout=1m{{ range include "sluice.client" . | splitList "\n" }}, -X{{ . }}{{ end }}
{{- end }}

{{- define "sluice.hookEnv" -}}
{{- $seeds := list }}
{{- range until (min 3 .Values.replicas | int) }}
{{- /* A pod's own name exists before any upgrade, but a certificate may lack it. */}}
{{- $own := printf "%s-%d.%s" (include "sluice.name" $) . (include "sluice.domain" $) }}
{{- $host := ternary (include "sluice.host" (list $ "broker" .)) $own $.Values.tls.enabled }}
{{- $seeds = append $seeds (print $host ":" (include "sluice.clientPort" $)) }}
{{- end -}}
- name: SLUICE_BOOTSTRAP_SERVER
  value: {{ join "," $seeds }}
{{ include "sluice.clientEnv" . | replace "key: password" "key: password\n      optional: true" }}
{{- end }}

{{- /* What the hook compares with the running release. It takes the root context, and whether this is a rollback. */}}
{{- define "sluice.revision" -}}
{{- $rollback := last . }}
{{- with first . }}
{{- $secret := get (include "sluice.secrets" (list . "controller") | fromJson) "peer" }}
{{- $current := dict "tls" .Values.tls.enabled "secret" $secret }}
{{- $previous := dict "tls" (and .Values.tls.enabled (not .Values.peer.allowPlaintext)) "secret" (.Values.peer.previousSecret | default $secret) }}
{{- $access := include "sluice.access" . | fromJson }}
{{- $authorizer := include "sluice.authorizer" . }}
{{- dict "rollback" $rollback "peers" (list $current $previous) "closes" $access.closes "choice" $access.choice "lacksAuthorizer" (not $authorizer) "ifNew" (include "sluice.ifNew" .) | toJson }}
{{- end }}
{{- end }}
