{{- if .Values.backup.enabled }}
{{- $name := printf "%s-backup" (include "corvo.name" . | trunc 45 | trimSuffix "-") }}
{{- $scheme := ternary "https" "http" (ne .Values.tls.secretName "") }}
{{- $clientSecret := include "corvo.clientSecret" . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # Retrying an incomplete backup would only fill the volume.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: { operator: In, values: [7] }
            onPodConditions: [] # The schema of Kubernetes 1.27 requires this field.
      # A backup that hangs must not block all later ones.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          # These differ from the labels of the nodes, so that the services do not send requests to this pod.
          labels:
            app.kubernetes.io/name: corvo-backup
            app.kubernetes.io/instance: {{ .Release.Name }}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          {{- with include "corvo.serviceAccount" . }}
          serviceAccountName: {{ . }}
          {{- end }}
          securityContext:
            {{- toYaml .Values.podSecurityContext | nindent 12 }}
          {{- with concat .Values.image.pullSecrets .Values.imagePullSecrets }}
          imagePullSecrets:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.nodeSelector }}
          nodeSelector:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.tolerations }}
          tolerations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          containers:
            - name: backup
              image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              workingDir: /backups
              # Old backups are deleted only after the new one has passed its check. Exit code 7 means that the new one
              # may lack damaged records, so the job keeps all backups and then fails.
              command:
                - sh
                - -ec
                - |
                  rm -f unverified.backup
                  code=0
                  corvo backup create unverified.backup || code=$?
                  [ "$code" = 0 ] || [ "$code" = 7 ] || exit "$code"
                  corvo verify unverified.backup
                  mv unverified.backup "corvo-$(date -u +%Y%m%dT%H%M%SZ).backup"
                  [ "$code" = 0 ] || exit "$code"
                  ls -r corvo-*.backup | tail -n +{{ add1 .Values.backup.keep }} | xargs rm -f
              env:
                - name: CORVO_SERVER
                  value: {{ $scheme }}://{{ include "corvo.name" . }}.{{ .Release.Namespace }}:{{ include "corvo.servicePort" . }}
                - name: CORVO_API_KEY
                  valueFrom:
                    secretKeyRef:
                      name: {{ include "corvo.secret" . }}
                      key: admin-password
                {{- if .Values.tls.secretName }}
                - name: CORVO_CA_CERT
                  value: /tls/ca.crt
                {{- end }}
                {{- if $clientSecret }}
                - name: CORVO_CLIENT_CERT
                  value: /client-tls/tls.crt
                - name: CORVO_CLIENT_KEY
                  value: /client-tls/tls.key
                {{- end }}
              securityContext:
                {{- toYaml .Values.securityContext | nindent 16 }}
              resources:
                {{- toYaml (.Values.backup.resources | default .Values.resources) | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tmp
                  mountPath: /tmp
                {{- if .Values.tls.secretName }}
                - name: tls
                  mountPath: /tls
                  readOnly: true
                {{- end }}
                {{- if $clientSecret }}
                - name: client-tls
                  mountPath: /client-tls
                  readOnly: true
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ .Values.backup.existingClaim | default $name }}
            - name: tmp
              emptyDir: {}
            {{- with .Values.tls.secretName }}
            - name: tls
              secret:
                secretName: {{ . }}
                items: [{ key: ca.crt, path: ca.crt }]
            {{- end }}
            {{- with $clientSecret }}
            - name: client-tls
              secret:
                secretName: {{ . }}
            {{- end }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.backup.size }}
{{- end }}
{{- end }}
