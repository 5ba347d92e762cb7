{{- if gt (int (include "corvo.replicas" .)) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "corvo.name" . }}
  labels:
    {{- include "corvo.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "corvo.selector" . | nindent 6 }}
{{- end }}
