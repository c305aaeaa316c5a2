{{/*
Who may reach the ports, as JSON:
  enabled              whether the release has a NetworkPolicy
  clients, monitoring  its peers; clients is missing if everyone is admitted
  closed               the ports that only the release's namespace reaches
  closes               those of them for which no value has asked
  choice               the refusal of an upgrade that would begin to close one of those
*/}}
{{- define "sluice.access" -}}
{{- $values := .Values.networkPolicy | default dict }}
{{- $namespace := list (dict "podSelector" dict) }}
{{- $auto := not (kindIs "bool" $values.enabled) }}
{{- $access := dict "enabled" (or $auto $values.enabled) }}
{{- $closed := list }}
{{- $closes := list }}
{{- $settings := list }}
{{- if $access.enabled }}
{{- range $key, $port := dict "clients" "9092" "monitoring" "9404" }}
{{- $peers := get $values $key }}
{{- if kindIs "slice" $peers }}
{{- $_ := set $access $key $peers }}
{{- else if eq $key "monitoring" | or (and $auto (not (include "sluice.login" $))) }}
{{- $_ := set $access $key $namespace }}
{{- $closes = append $closes $port }}
{{- $settings = append $settings (printf "networkPolicy.%s=%s" $key (toJson $namespace)) }}
{{- else if not $auto }}
{{- $_ := set $access $key $namespace }}
{{- end }}
{{- if eq (toJson (get $access $key)) (toJson $namespace) }}{{ $closed = append $closed $port }}{{ end }}
{{- end }}
{{- end }}
{{- $what := ternary "clients and metrics scrapers" (ternary "clients" "metrics scrapers" (has "9092" $closes)) (eq (len $closes) 2) }}
{{- $choice := printf "this upgrade would cut off %s in other namespaces. To do that, add --set-json '%s'. " $what (join "," $settings) }}
{{- $choice = print $choice `To admit a namespace, add {"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"NAMESPACE"}}} to such a list. ` }}
{{- $choice = print $choice "To have no network policy, or only your own, add --set networkPolicy.enabled=false" }}
{{- merge $access (dict "closed" $closed "closes" $closes "choice" $choice) | toJson }}
{{- end }}

{{/* The refusal of a new release with these values, if there is one. Not every network plugin enforces a policy. */}}
{{- define "sluice.ifNew" -}}
{{- if not (or (include "sluice.login" .) .Values.allowAnonymous) -}}
every client that reaches this new release could read and delete all topics: require logins with sasl.enabled or tls.clientAuth=required, or add --set allowAnonymous=true
{{- end }}
{{- end }}

{{/* "true" if a label selector matches. It takes the selector and the labels. */}}
{{- define "sluice.selects" -}}
{{- $labels := last . }}
{{- $matches := true }}
{{- range $key, $value := get (first .) "matchLabels" | default dict }}
{{- $matches = and $matches (hasKey $labels $key) (eq (get $labels $key | toString) $value) }}
{{- end }}
{{- range get (first .) "matchExpressions" | default list }}
{{- $found := and (hasKey $labels .key) (or (not .values) (has (get $labels .key | toString) .values)) }}
{{- $matches = and $matches (eq $found (has .operator (list "In" "Exists"))) }}
{{- end }}
{{- if $matches }}true{{ end }}
{{- end }}
