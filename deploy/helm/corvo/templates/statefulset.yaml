{{- $scheme := ternary "https" "http" (ne .Values.tls.secretName "") }}
{{- $node := printf "$(POD_NAME).%s" (include "corvo.peers" .) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "corvo.name" . }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  minReadySeconds: 5
  serviceName: {{ include "corvo.name" . }}-peers
  # All nodes start at once, because none is ready alone. An upgrade still replaces one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "corvo.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "corvo.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      # Kubernetes would set CORVO_PORT and others, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- with .Values.image.pullSecrets }}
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
      containers:
        - name: corvo
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --data-dir=/data
            - --node-id=$(POD_NAME)
            - --bind=:{{ .Values.port }}
            - --advertise={{ $scheme }}://{{ $node }}:{{ .Values.port }}
            - --raft-bind=:{{ .Values.peerPort }}
            - --raft-advertise={{ $node }}:{{ .Values.peerPort }}
            {{- if gt (int .Values.replicas) 1 }}
            - --discover=dns
            - --discover-dns-name={{ include "corvo.peers" . }}
            - --expect={{ .Values.replicas }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            - --shutdown-timeout=10s
            {{- range $flag, $value := .Values.flags }}
            - {{ printf "--%s=%v" $flag $value | quote }}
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
          ports:
            - name: http
              containerPort: {{ .Values.port }}
            - name: peers
              containerPort: {{ .Values.peerPort }}
          # A start reads the whole log: up to 20 minutes.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: {{ upper $scheme }} }
            periodSeconds: 2
            failureThreshold: 600
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: {{ upper $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: {{ upper $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              # Until no service sends new connections here.
              exec: { command: ["sleep", "3"] }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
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
