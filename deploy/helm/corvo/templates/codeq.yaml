{{- if .Values.config }}
# codeQ's settings. They can contain tokens.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "corvo.name" . }}-codeq
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
type: Opaque
stringData:
  codeq.yaml: |
    {{- toYaml .Values.config | nindent 4 }}
{{- end }}
{{- if .Values.secrets.enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "corvo.name" . }}-callbacks
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
type: Opaque
stringData:
  hmac-secret: {{ .Values.secrets.webhookHmacSecret | quote }}
{{- end }}
