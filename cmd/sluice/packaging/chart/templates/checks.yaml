{{- /* This template renders nothing. It rejects values that contradict each other or the running release. */}}
{{- $login := include "sluice.login" . }}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas must be 1 or at least 3: the metadata quorum needs three brokers to tolerate a failure" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (ne .Values.tls.clientAuth "none") }}
{{- fail "tls.clientAuth needs tls.enabled" }}
{{- end }}
{{- with .Values.external }}
{{- if .enabled }}
{{- if and (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
{{- fail "external.host must contain {id}, as in broker-{id}.example.com" }}
{{- end }}
{{- if not (or $login .allowAnonymous (eq .type "PortForward")) }}
{{- fail "external clients would have full access: set sasl.enabled, tls.clientAuth=required or external.allowAnonymous" }}
{{- end }}
{{- if and .tlsSecret (not $.Values.tls.enabled) }}
{{- fail "external.tlsSecret needs tls.enabled" }}
{{- end }}
{{- if and (eq .type "NodePort") .sourceRanges }}
{{- fail "external.sourceRanges has no effect on a NodePort: remove it, and restrict the ports in a firewall" }}
{{- end }}
{{- end }}
{{- end }}
{{- range $name := list "console" "registry" }}
{{- with get $.Values $name }}
{{- if and .enabled (not $.Values.sasl.enabled) (or $login (not .allowAnonymous)) }}
{{- fail (printf "%s.enabled needs sasl.enabled, or %s.allowAnonymous if clients need no certificate" $name $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.console.ingress.host (not .Values.console.enabled) }}
{{- fail "console.ingress needs console.enabled" }}
{{- end }}
{{- with .Values.objectStorage }}
{{- if and (regexMatch "^(s3|gs|azblob):" .url) (eq .credentials "static") (not .existingSecret) }}
{{- fail "objectStorage.credentials=static needs objectStorage.existingSecret" }}
{{- end }}
{{- if and (hasPrefix "azblob:" .url) (not .account) }}
{{- fail "an azblob:// URL needs objectStorage.account" }}
{{- end }}
{{- if and .url (eq .credentials "workload-identity") (ne (toString (get $.Values.podLabels "azure.workload.identity/use")) "true") }}
{{- fail "objectStorage.credentials=workload-identity needs azure.workload.identity/use: \"true\" in podLabels" }}
{{- end }}
{{- if and .existingSecret (not (has .credentials (list "static" "file"))) }}
{{- fail "objectStorage.existingSecret needs objectStorage.credentials=static or file" }}
{{- end }}
{{- end }}
{{- if and .Values.rackLabel (eq (include "sluice.serviceAccount" .) "default") }}
{{- fail "rackLabel needs a service account other than default, which gets the permission to read nodes" }}
{{- end }}

{{- /* lookup finds nothing under helm template. */}}
{{- $name := include "sluice.name" . }}
{{- $controllers := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.controllerName" .) }}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- range $brokers | dig "spec" "template" "spec" "volumes" (lookup "v1" "Pod" .Release.Namespace (print $name "-0") | dig "spec" "volumes" list) }}
{{- with and (eq .name "config") (lookup "v1" "ConfigMap" $.Release.Namespace .configMap.name | dig "data" "server.properties" "") }}
{{- if and (contains "CONTROLLER:SSL" .) (not $.Values.tls.enabled) }}
{{- fail "tls.enabled cannot change to false; install a new release and mirror the topics" }}
{{- else if and (not (contains "CONTROLLER:SSL" .)) $.Values.tls.enabled (not $.Values.peer.allowPlaintext) }}
{{- fail "the running brokers use no TLS: set peer.allowPlaintext=true in this upgrade, and remove it in the next" }}
{{- end }}
{{- end }}
{{- if and (eq .name "peer") (not (has .secret.secretName (list ($.Values.peer.existingSecret | default (print $name "-peer")) $.Values.peer.previousSecret))) }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace .secret.secretName | dig "data" "secret" "" }}
{{- $new := lookup "v1" "Secret" $.Release.Namespace ($.Values.peer.existingSecret | default (print $name "-peer")) | dig "data" "secret" "" }}
{{- if and $old (ne $old $new) }}
{{- fail (printf "the peer secret changes: set peer.previousSecret=%s in this upgrade, and remove it in the next" .secret.secretName) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $set := list (list $brokers .Values.storage.size) (list $controllers .Values.controllers.storageSize) }}
{{- $size := first $set | dig "metadata" "annotations" "sluice/storage-size" (last $set) }}
{{- if ne $size (last $set) }}
{{- fail (printf "the volumes of %[1]s have the size %[2]s. To grow them, set spec.resources.requests.storage of each claim data-%[1]s-N, run \"kubectl delete statefulset %[1]s --cascade=orphan\", which keeps the pods, and upgrade again" (first $set).metadata.name $size) }}
{{- end }}
{{- end }}
{{- $walSize := .Values.storage.walSize | default "" }}
{{- if and .Values.storage.walClassName (not $walSize) }}
{{- fail "storage.walClassName needs storage.walSize" }}
{{- end }}
{{- $runningWALSize := $brokers | dig "metadata" "annotations" "sluice/wal-size" "" }}
{{- if and $brokers (ne (empty $runningWALSize) (empty $walSize)) }}
{{- fail (printf "running pods cannot gain or lose the volume of storage.walSize. Stop the brokers with \"kubectl delete statefulset %s --cascade=foreground\", which keeps their volumes, and upgrade again" $name) }}
{{- else if and $brokers (ne $runningWALSize $walSize) }}
{{- fail (printf "the volumes of the write-ahead log have the size %[2]s. To grow them, set spec.resources.requests.storage of each claim wal-%[1]s-N, run \"kubectl delete statefulset %[1]s --cascade=orphan\", which keeps the pods, and upgrade again" $name $runningWALSize) }}
{{- end }}
