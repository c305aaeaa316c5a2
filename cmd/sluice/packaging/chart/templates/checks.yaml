{{- /* This template renders nothing. It rejects values that contradict each other or the running release. */}}
{{- $login := include "sluice.login" . }}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas must be 1 or at least 3: the metadata quorum needs three brokers to tolerate a failure" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (ne .Values.tls.clientAuth "none") }}
{{- fail "tls.clientAuth needs tls.enabled" }}
{{- end }}
{{- $keepsOpen := include "sluice.keepsOpen" . }}
{{- $securePort := include "sluice.securePort" . }}
{{- if and $keepsOpen (not $securePort) }}
{{- fail "securePort.keepOpenPort needs securePort.enabled" }}
{{- end }}
{{- if and $securePort (not (or .Values.tls.enabled .Values.sasl.enabled)) }}
{{- fail "securePort.enabled needs tls.enabled or sasl.enabled" }}
{{- end }}
{{- range $name := list "external" "console" "registry" }}
{{- with get $.Values $name }}
{{- if and $keepsOpen .enabled (not .allowAnonymous) (ne (toString .type) "PortForward") }}
{{- fail (printf "securePort.keepOpenPort gives the clients of %s full access: set %[1]s.allowAnonymous, or %[1]s.enabled=false" $name) }}
{{- end }}
{{- end }}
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

{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "Ki" 1024 "Mi" 1048576 "G" 1e9 "Gi" 1073741824 }}
{{- range $key, $resources := dict "resources" .Values.resources "controllers.resources" (and .Values.controllers.replicas .Values.controllers.resources) }}
{{- $limit := get (get ($resources | default dict) "limits" | default dict) "memory" | toString }}
{{- $unit := regexFind "[A-Za-z]*$" $limit }}
{{- $bytes := mulf (trimSuffix $unit $limit | float64) (get $units $unit | default 0) }}
{{- if and (gt $bytes 0.0) (lt $bytes 67108864.0) }}
{{- fail (printf "%s.limits.memory is %s, but a node needs at least 64Mi: set %[1]s.limits.memory=1Gi" $key $limit) }}
{{- end }}
{{- end }}
{{- $access := include "sluice.access" . | fromJson }}
{{- if and .Values.monitoring.podMonitor (has "9404" $access.closes) }}
{{- fail `monitoring.podMonitor needs the namespace of Prometheus: --set-json 'networkPolicy.monitoring=[{"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"NAMESPACE"}}}]'` }}
{{- end }}
{{- /* The defaults of earlier charts left the ports open, and look like a choice here. */}}
{{- with .Values.networkPolicy }}
{{- if and (not $.Values.defaultsVersion) (or (not .enabled) (eq (toJson .monitoring) `[{"namespaceSelector":{}}]`)) }}
{{- fail "--reuse-values would keep the defaults of an earlier chart, which open ports to all namespaces: use --reset-then-reuse-values for this upgrade. To keep the ports open, add --set networkPolicy.enabled=false" }}
{{- end }}
{{- end }}

{{- /* Policies add up, so a new one of the chart opens what another policy closes. That needs a value that asks for it. */}}
{{- $name := include "sluice.name" . }}
{{- $opensLogins := not (hasKey $access "clients") }}
{{- if and (not (kindIs "bool" (.Values.networkPolicy | default dict).enabled)) (or $access.closes $opensLogins) }}
{{- $newest := ternary (print $name "-logins") $name $opensLogins }}
{{- if not (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace $newest) }}
{{- range $policy := (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
{{- if and (ne $policy.metadata.name $name) (has "Ingress" $policy.spec.policyTypes) }}
{{- range $selector := compact (list "sluice.selector" (ternary "sluice.controllerSelector" "" (gt (int $.Values.controllers.replicas) 0))) }}
{{- $labels := merge (include $selector $ | fromYaml) $.Values.podLabels }}
{{- if include "sluice.selects" (list ($policy.spec.podSelector | default dict) $labels) }}
{{- fail (printf "the NetworkPolicy %s restricts this release's pods, and the chart's would open them further. To have only your own, add --set networkPolicy.enabled=false. To admit the release's namespace too, or those in networkPolicy.clients and networkPolicy.monitoring, add --set networkPolicy.enabled=true" $policy.metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* lookup finds nothing under helm template, so the hook in hooks.yaml repeats the checks of the ports and of TLS. */}}
{{- if and $access.closes (lookup "v1" "Service" .Release.Namespace $name) }}
{{- $closed := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace $name | dig "metadata" "annotations" "sluice/closed-ports" "" }}
{{- range $access.closes }}
{{- if not (has . (splitList "," $closed)) }}{{ fail $access.choice }}{{ end }}
{{- end }}
{{- end }}
{{- /* The hook checks an upgrade. It does not run before an installation, which may still have to create a pull secret. */}}
{{- if .Release.IsInstall }}
{{- $claims := (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- range $key, $set := dict "replicas" (list $name .Values.replicas) "controllers.replicas" (list (include "sluice.controllerName" .) .Values.controllers.replicas) }}
{{- $prefix := print "data-" (first $set) "-" }}
{{- $nodes := 0 }}
{{- range $claims }}
{{- if and (regexMatch (print "^" (regexQuoteMeta $prefix) "[0-9]+$") .metadata.name) (not .metadata.deletionTimestamp) }}
{{- $nodes = max $nodes (trimPrefix $prefix .metadata.name | atoi | add1) }}
{{- end }}
{{- end }}
{{- if gt $nodes (int (last $set)) }}
{{- fail (printf "the volume claim %s%d of an earlier installation would get no pod: add --set %s=%d. Delete the claim instead only if its node was removed from the cluster, or you need none of the old data" $prefix (sub $nodes 1) $key $nodes) }}
{{- end }}
{{- end }}
{{- end }}
{{- $controllers := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.controllerName" .) }}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- /* Only a live cluster returns a list, even an empty one. Under helm template, the hook checks this. */}}
{{- with and (not $brokers) (not $controllers) (include "sluice.ifNew" .) }}
{{- $claims := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace "" }}
{{- $isNew := not (empty $claims) }}
{{- $own := printf "^data-(%s|%s)-[0-9]+$" (regexQuoteMeta $name) (include "sluice.controllerName" $ | regexQuoteMeta) }}
{{- range $claims.items }}
{{- if and (regexMatch $own .metadata.name) (not .metadata.deletionTimestamp) }}{{ $isNew = false }}{{ end }}
{{- end }}
{{- if $isNew }}{{ fail . }}{{ end }}
{{- end }}
{{- range $brokers | dig "spec" "template" "spec" "volumes" (lookup "v1" "Pod" .Release.Namespace (print $name "-0") | dig "spec" "volumes" list) }}
{{- with and (eq .name "config") (lookup "v1" "ConfigMap" $.Release.Namespace .configMap.name | dig "data" "server.properties" "") }}
{{- if and (contains "CONTROLLER:SSL" .) (not $.Values.tls.enabled) }}
{{- fail "tls.enabled cannot change to false; install a new release and mirror the topics" }}
{{- else if and (not (contains "CONTROLLER:SSL" .)) $.Values.tls.enabled (not $.Values.peer.allowPlaintext) }}
{{- fail "the running brokers use no TLS: set peer.allowPlaintext=true in this upgrade, and remove it in the next" }}
{{- end }}
{{- if and $securePort (not (contains ",SECURE:" .)) (not (and $keepsOpen (contains "CLIENT:PLAINTEXT" .))) }}
{{- fail "securePort.enabled would cut off the clients of port 9092: it needs securePort.keepOpenPort in this upgrade, and a release without TLS and SASL" }}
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
{{- /* The value that turned the authorizer off together with the logins must not outlast their return. */}}
{{- $wasAnonymous := $brokers | dig "spec" "template" "metadata" "labels" "sluice/anonymous" "" }}
{{- if and $wasAnonymous .Values.sasl.enabled (eq (.Values.config | default dict | dig "authorizer.class.name" "unset" | toString) "") }}
{{- fail `the empty authorizer.class.name in config would let every user do everything: add --set 'config.authorizer\.class\.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'. A later upgrade can empty it again` }}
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
