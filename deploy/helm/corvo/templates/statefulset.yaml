{{- $scheme := ternary "https" "http" (ne .Values.tls.secretName "") }}
{{- $node := printf "$(POD_NAME).%s" (include "corvo.peers" .) }}
{{- /* After helm upgrade --reuse-values from an older chart, these values have no defaults. */}}
{{- $backup := .Values.continuousBackup | default dict }}
{{- if and $backup.restoreIfEmpty (or (not $backup.url) (gt (int (include "corvo.replicas" .)) 1)) }}
{{- fail "continuousBackup.restoreIfEmpty needs continuousBackup.url and a single replica" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "corvo.name" . }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
spec:
  replicas: {{ include "corvo.replicas" . }}
  minReadySeconds: 5
  serviceName: {{ include "corvo.name" . }}-peers
  # All nodes start at once, because no node becomes ready without a majority. Upgrades still replace one node at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "corvo.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "corvo.selector" . | nindent 8 }}
      {{- $annotations := deepCopy .Values.podAnnotations }}
      {{- if or .Values.config .Values.secrets.enabled }}
      {{- /* Nodes read these settings only at startup, so a change must restart the pods. */}}
      {{- $_ := set $annotations "checksum/codeq" (list .Values.config .Values.secrets | toJson | sha256sum) }}
      {{- end }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      # Otherwise Kubernetes sets variables such as CORVO_PORT, which look like Corvo settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      {{- with include "corvo.serviceAccount" . }}
      serviceAccountName: {{ . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ if $backup.url }}50{{ else }}30{{ end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with concat .Values.image.pullSecrets .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "corvo.selector" . | nindent 14 }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: corvo
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --data-dir=/data
            - --node-id=$(POD_NAME)
            - --bind=:{{ .Values.port }}
            - --health-bind=:{{ .Values.healthPort }}
            - --advertise={{ $scheme }}://{{ $node }}:{{ .Values.port }}
            {{- if $backup.restoreIfEmpty }}
            - --restore-if-empty
            {{- else }}
            - --raft-bind=:{{ .Values.peerPort }}
            - --raft-advertise={{ $node }}:{{ .Values.peerPort }}
            {{- end }}
            {{- if $backup.url }}
            - --backup-url={{ $backup.url }}
            {{- range $name, $value := pick $backup "endpoint" "interval" "retention" }}
            {{- if $value }}
            - --backup-{{ $name }}={{ $value }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- if gt (int (include "corvo.replicas" .)) 1 }}
            - --discover=dns
            - --discover-dns-name={{ include "corvo.peers" . }}
            - --expect={{ include "corvo.replicas" . }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            - --shutdown-timeout=10s
            {{- range $flag, $value := .Values.flags }}
            {{- /* Helm reads the numbers of a values file as floats, and would print a large one with an exponent. */}}
            - {{ printf "--%s=%s" $flag (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CORVO_ADMIN_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ include "corvo.secret" . }}
                  key: admin-password
            - name: CORVO_CLUSTER_KEY
              valueFrom:
                secretKeyRef:
                  name: {{ include "corvo.secret" . }}
                  key: cluster-key
            {{- if .Values.tls.secretName }}
            - name: CORVO_CA_CERT
              value: /tls/ca.crt
            {{- end }}
            {{- if .Values.config }}
            - name: CODEQ_CONFIG_PATH
              value: /codeq/codeq.yaml
            {{- end }}
            {{- if .Values.secrets.enabled }}
            - name: WEBHOOK_HMAC_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ include "corvo.name" . }}-callbacks
                  key: hmac-secret
            {{- end }}
            {{- if .Values.persistence.artifacts.enabled }}
            - name: LOCAL_ARTIFACTS_DIR
              value: /artifacts
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if or $backup.url .Values.extraEnvFrom }}
          envFrom:
            {{- if $backup.url }}
            - secretRef:
                name: {{ required "continuousBackup.existingSecret must name a Secret with CORVO_BACKUP_KEY" $backup.existingSecret }}
            {{- end }}
            {{- with .Values.extraEnvFrom }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          ports:
            - name: http
              containerPort: {{ .Values.port }}
            - name: peers
              containerPort: {{ .Values.peerPort }}
            - name: health
              containerPort: {{ .Values.healthPort }}
          # A node reads its whole log at startup, so allow up to 20 minutes.
          startupProbe:
            httpGet: { path: /livez, port: health }
            periodSeconds: 2
            failureThreshold: 600
          livenessProbe:
            httpGet: { path: /livez, port: health }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              # Wait until the Services have stopped sending new connections to this pod.
              exec: { command: ["sleep", "3"] }
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            {{- if .Values.tls.secretName }}
            - name: tls
              mountPath: /tls
              readOnly: true
            {{- end }}
            {{- if .Values.config }}
            - name: codeq
              mountPath: /codeq
              readOnly: true
            {{- end }}
            {{- if .Values.persistence.artifacts.enabled }}
            - name: artifacts
              mountPath: /artifacts
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- if .Values.config }}
        - name: codeq
          secret:
            secretName: {{ include "corvo.name" . }}-codeq
        {{- end }}
        {{- if .Values.persistence.artifacts.enabled }}
        - name: artifacts
          persistentVolumeClaim:
            claimName: {{ include "corvo.name" . }}-artifacts
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
