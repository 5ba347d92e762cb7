{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "corvo.serviceAccount" . }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
{{- end }}
