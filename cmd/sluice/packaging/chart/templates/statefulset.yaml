{{- range $role := compact (list "broker" (ternary "controller" "" (gt (int .Values.controllers.replicas) 0))) }}
{{- with $ }}
{{- $broker := eq $role "broker" }}
{{- $name := include (ternary "sluice.name" "sluice.controllerName" $broker) . }}
{{- $selector := include (ternary "sluice.selector" "sluice.controllerSelector" $broker) . | fromYaml }}
{{- $pods := dict "matchLabels" $selector }}
{{- $host := include "sluice.host" (list . $role "$(POD_INDEX)") }}
{{- $size := ternary .Values.storage.size .Values.controllers.storageSize $broker }}
{{- $walSize := and $broker .Values.storage.walSize }}
{{- $resources := ternary .Values.resources .Values.controllers.resources $broker }}
{{- $external := and $broker .Values.external.enabled }}
{{- $secrets := include "sluice.secrets" (list . $role) | fromJson }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pods }}
{{- if eq .Values.antiAffinity "preferred" }}
{{- $apart = dict "weight" 100 "podAffinityTerm" $apart }}
{{- end }}
{{- /* merge would replace the chart's rule with a list from the values. */}}
{{- $rules := print .Values.antiAffinity "DuringSchedulingIgnoredDuringExecution" }}
{{- $antiAffinity := dict $rules (append (dig "podAntiAffinity" $rules (list) .Values.affinity) $apart) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" . | nindent 2 }}
  annotations:
    sluice/storage-size: {{ quote $size }}
    {{- with $walSize }}
    sluice/wal-size: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ ternary .Values.replicas .Values.controllers.replicas $broker }}
  serviceName: {{ $name }}{{ if $broker }}-brokers{{ end }}
  # No broker is ready without a majority.
  podManagementPolicy: Parallel
  # A RollingUpdate would restart a pod while another one is down, so the hook in hooks.yaml replaces the pods.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector: {{ toJson $pods }}
  template:
    metadata:
      {{- $anonymous := ternary (dict "sluice/anonymous" "true") (dict) (empty (include "sluice.login" .)) }}
      labels: {{ merge $anonymous $selector .Values.podLabels | toJson }}
      {{- $peer := ternary (dict "sluice/peer-plaintext" "true") (dict) (not (empty .Values.peer.allowPlaintext)) }}
      annotations: {{ merge $peer (.Values.podAnnotations | default dict) (include "sluice.meshAnnotations" . | fromYaml) | toJson }}
    spec:
      {{- include "sluice.pod" . | nindent 6 }}
      serviceAccountName: {{ include "sluice.serviceAccount" . | quote }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      affinity: {{ merge (dict "podAntiAffinity" $antiAffinity) (deepCopy .Values.affinity) | toJson }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ merge (deepCopy .) (dict "labelSelector" $pods) | toJson }}
        {{- end }}
      initContainers:
        {{- if .Values.rackLabel }}
        # A pod cannot see its node's labels, so this container asks the API server. Only it gets a token.
        - name: rack
          {{- include "sluice.container" . | nindent 10 }}
          args: [kubernetes, rack, $(NODE_NAME), {{ quote .Values.rackLabel }}, /etc/sluice/rack/rack, --pod-label=$(POD_LABEL)]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_LABEL
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.rackLabel }}']"}}
          resources: {{ toJson $resources }}
          volumeMounts:
            - {name: rack, mountPath: /etc/sluice/rack}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        {{- end }}
        {{- with .Values.extraInitContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      containers:
        - name: sluice
          {{- include "sluice.container" . | nindent 10 }}
          args: [serve, /etc/sluice/config/{{ ternary "server" "controller" $broker }}.properties]
          env:
            # The id and the peer address depend only on the ordinal, so a pod with an empty volume rejoins as itself.
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- include "sluice.serverEnv" (list . $role) | nindent 12 }}
            {{- if .Values.rackLabel }}
            - name: KAFKA_BROKER_RACK
              value: ${dir:/etc/sluice/rack:rack}
            {{- end }}
            # This is not part of the template's revision, so that stopping one broker restarts no other.
            - name: SLUICE_STOPPED_NODES
              valueFrom: {configMapKeyRef: {name: {{ include "sluice.name" . }}-stopped, key: ids, optional: true}}
            # The hook in hooks.yaml creates this ConfigMap once a pod is ready. From then on, an empty broker bootstraps no cluster.
            - name: SLUICE_FORMED
              valueFrom: {configMapKeyRef: {name: {{ include "sluice.name" . }}-formed, key: name, optional: true}}
            {{- if $broker }}
            # These configure the command line for kubectl exec.
            - name: SLUICE_BOOTSTRAP_SERVER
              value: {{ $host }}:{{ include "sluice.clientPort" . }}
            - name: SLUICE_COMMAND_CONFIG
              value: /etc/sluice/config/client.properties
            {{- include "sluice.clientEnv" . | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: peer, containerPort: 9093}
            - {name: monitoring, containerPort: 9404}
            {{- if $broker }}
            {{- $ports := include "sluice.clientPorts" . | fromJsonArray }}
            {{- range $ports }}
            - {name: {{ .name }}, containerPort: {{ .port }}}
            {{- end }}
            {{- if $external }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 8080}
            {{- end }}
            {{- if .Values.registry.enabled }}
            {{- range $ports }}
            - {name: {{ .registryName }}, containerPort: {{ .registry }}}
            {{- end }}
            {{- end }}
            {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: monitoring}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: monitoring}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: monitoring}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sluice}
            {{- if $walSize }}
            - {name: wal, mountPath: /var/lib/sluice-wal}
            {{- end }}
            {{- range concat (list "config") (keys $secrets | sortAlpha) (ternary (list) (list "rack") (empty .Values.rackLabel)) }}
            - {name: {{ . }}, mountPath: /etc/sluice/{{ . }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "sluice.configName" (list . $role) }}
        {{- range $volume, $secret := $secrets }}
        - name: {{ $volume }}
          secret:
            secretName: {{ quote $secret }}
            defaultMode: 0440
        {{- end }}
        {{- if .Values.rackLabel }}
        - name: rack
          emptyDir: {}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $size }}
    {{- if $walSize }}
    - metadata:
        name: wal
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.walClassName | default .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $walSize }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {{ toJson $pods }}
{{- end }}
{{- end }}
