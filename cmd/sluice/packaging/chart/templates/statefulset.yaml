{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas must be 1 or at least 3: the metadata quorum needs three brokers to tolerate a failure" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (ne .Values.tls.clientAuth "none") }}
{{- fail "tls.clientAuth needs tls.enabled" }}
{{- end }}
{{- $name := include "sluice.name" . }}
{{- $host := printf "%s-$(KAFKA_NODE_ID).%s" $name (include "sluice.domain" .) }}
{{- $pods := dict "matchLabels" (include "sluice.selector" . | fromYaml) | toJson -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "sluice.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # No broker is ready without a majority. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector: {{ $pods }}
  template:
    metadata:
      labels:
        {{- include "sluice.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "sluice.properties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      # A Service named kafka would otherwise inject KAFKA_* variables.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{ $pods }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{ $pods }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ $pods }}
      containers:
        - name: sluice
          image: "{{ required "set image.repository to where you pushed the image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve, /etc/sluice/config/server.properties]
          env:
            # The id and the peer address depend only on the ordinal, so a pod with an empty volume rejoins as itself.
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: KAFKA_ADVERTISED_LISTENERS
              value: CLIENT://{{ $host }}:9092,CONTROLLER://{{ $host }}:9093
                {{- with .Values.external }}{{ if .enabled }},EXTERNAL://{{ replace "{id}" "$(KAFKA_NODE_ID)" .host }}:{{ .port }}{{ end }}{{ end }}
            {{- with .Values.rackLabel }}
            - name: KAFKA_BROKER_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ . }}']
            {{- end }}
            # These configure the command line for kubectl exec.
            - name: SLUICE_BOOTSTRAP_SERVER
              value: {{ $host }}:9092
            - name: SLUICE_COMMAND_CONFIG
              value: /etc/sluice/config/client.properties
            {{- if .Values.sasl.enabled }}
            - name: SLUICE_USER
              value: {{ quote .Values.sasl.user }}
            - name: SLUICE_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ required "sasl.enabled needs sasl.existingSecret" .Values.sasl.existingSecret | quote }}
                  key: password
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9093}
            - {name: monitoring, containerPort: 9404}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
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
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/sluice}
            - {name: config, mountPath: /etc/sluice/config, readOnly: true}
            - {name: peer, mountPath: /etc/sluice/peer, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/sluice/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: peer
          secret:
            secretName: {{ .Values.peer.existingSecret | default (printf "%s-peer" $name) | quote }}
            defaultMode: 0440
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ required "tls.enabled needs tls.existingSecret" .Values.tls.existingSecret | quote }}
            defaultMode: 0440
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
            storage: {{ .Values.storage.size }}
