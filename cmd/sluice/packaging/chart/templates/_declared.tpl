{{/* The values that are sections of a file for "sluice apply". */}}
{{- define "sluice.sections" -}}
topics queues views users acls quotas limits schemas
{{- end }}

{{/* Not empty if one of them has an entry. */}}
{{- define "sluice.declares" -}}
{{- range include "sluice.sections" . | splitList " " }}{{ if get $.Values . }}true{{ end }}{{ end }}
{{- end }}

{{/*
The file of one section, with an entry on each line, so that an error's line names the entry. It takes the root context and the section.
JSON keeps text as it is, and has no exponent in a large number.
*/}}
{{- define "sluice.sectionFile" -}}
{{- $section := last . }}
{{- $lines := list }}
{{- range get (first .).Values $section | default list }}
{{- $entry := . }}
{{- if eq $section "users" }}
{{- $entry = dict "name" .name "password_file" (printf "/etc/sluice/secrets/%s/%s" .existingSecret (.passwordKey | default "password")) }}
{{- end }}
{{- $lines = append $lines (toJson $entry) }}
{{- end }}
{{- printf "{%q: [%s]}" $section (join ",\n" $lines) }}
{{- end }}

{{/* Rejects the entries that the other values rule out, before the upgrade changes anything. */}}
{{- define "sluice.checkDeclared" -}}
{{- if and (not .Values.image.digest) (regexMatch `^v?0\.([0-9]|1[0-3])($|[.-])` (toString .Values.image.tag)) }}
{{- fail "topics, users and the other lists need an image of 0.14 or later" }}
{{- end }}
{{- range include "sluice.sections" . | splitList " " }}
{{- include "sluice.checkNumbers" (list . (get $.Values .)) }}
{{- end }}

{{- if and .Values.users (not .Values.sasl.enabled) }}
{{- fail "users needs sasl.enabled" }}
{{- end }}
{{- range .Values.users }}
{{- if eq .name $.Values.sasl.user }}
{{- fail (printf "remove %s from users: the hooks log in as sasl.user, with the password in sasl.existingSecret" .name) }}
{{- end }}
{{- end }}
{{- if and .Values.acls (not (include "sluice.authorizer" .)) }}
{{- fail "acls needs sasl.enabled, or authorizer.class.name in config" }}
{{- end }}

{{- if and .Values.schemas (not .Values.registry.enabled) }}
{{- fail "schemas needs registry.enabled" }}
{{- end }}
{{- if and .Values.schemas .Values.sasl.enabled (not .Values.tls.enabled) (not .Values.hooks.allowPlaintextLogin) }}
{{- fail "schemas would send the password of sasl.user to the registry unencrypted: set tls.enabled or hooks.allowPlaintextLogin" }}
{{- end }}
{{- range $i, $schema := .Values.schemas }}
{{- if hasKey $schema "file" }}
{{- fail (printf "the chart cannot read schemas[%d].file: put the text in schema, as with --set-file 'schemas[%[1]d].schema=FILE'" $i) }}
{{- end }}
{{- end }}
{{- end }}
