{{- if include "sluice.declares" . }}
{{- include "sluice.checkDeclared" . }}
{{- $name := include "sluice.name" . }}
{{- /*
The ConfigMap is no hook, because Argo CD does not sync for a change of hooks alone.
It has the empty sections too, because Helm does not remove a key that only a failed upgrade has added.
*/}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-values
  {{- include "sluice.metadata" . | nindent 2 }}
data:
  {{- range include "sluice.sections" . | splitList " " }}
  {{ . }}.yaml: {{ include "sluice.sectionFile" (list $ .) | toJson }}
  {{- end }}

{{- /* A rollback has no such Job, which would restore revoked users and ACLs, and fail on a topic that has grown since. */}}
{{- if not .Values.stoppedNodes }}
{{- $secrets := list }}
{{- range .Values.users }}{{ $secrets = append $secrets .existingSecret }}{{ end }}
{{- $secrets = uniq $secrets }}
---
{{ include "sluice.job" (list . "apply" "post-install,post-upgrade") }}
      serviceAccountName: {{ $name }}-hooks
      containers:
        - name: apply
          {{- include "sluice.container" . | nindent 10 }}
          resources: {{ toJson .Values.hooks.resources }}
          args: [kubernetes, apply, {{ quote .Release.Name }}, {{ $name }}, /etc/sluice/values, {{ include "sluice.hookFlags" . }}]
          env:
            {{- include "sluice.hookEnv" . | nindent 12 }}
            {{- if and .Values.sasl.enabled .Values.hooks.allowPlaintextLogin }}
            - name: SLUICE_SCHEMA_REGISTRY_USER_INFO
              value: $(SLUICE_USER):$(SLUICE_PASSWORD)
            {{- end }}
          volumeMounts:
            - {name: values, mountPath: /etc/sluice/values, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/sluice/tls, readOnly: true}
            {{- end }}
            {{- range $i, $secret := $secrets }}
            - {name: secret-{{ $i }}, mountPath: /etc/sluice/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
      # A missing Secret must fail the Job. Without optional, its pod would stay pending.
      volumes:
        - {name: values, configMap: {name: {{ $name }}-values}}
        {{- if .Values.tls.enabled }}
        - {name: tls, secret: {secretName: {{ quote .Values.tls.existingSecret }}, defaultMode: 0440, optional: true}}
        {{- end }}
        {{- range $i, $secret := $secrets }}
        - {name: secret-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440, optional: true}}
        {{- end }}
{{- end }}
{{- end }}
