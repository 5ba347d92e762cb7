{{/* The base name of all objects. Kubernetes adds up to 11 characters to a StatefulSet's name, and labels are limited to 63. */}}
{{- define "corvo.name" -}}
{{- $app := .Values.nameOverride | default "corvo" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "corvo.replicas" -}}
{{- .Values.replicaCount | default .Values.replicas -}}
{{- end }}

{{- define "corvo.servicePort" -}}
{{- .Values.service.port | default .Values.port -}}
{{- end }}

{{/* An empty result selects the namespace's default service account. */}}
{{- define "corvo.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (ternary (include "corvo.name" .) "" .Values.serviceAccount.create) -}}
{{- end }}

{{- define "corvo.secret" -}}
{{- .Values.existingSecret | default (include "corvo.name" .) -}}
{{- end }}

{{- define "corvo.selector" -}}
app.kubernetes.io/name: corvo
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "corvo.labels" -}}
{{ include "corvo.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* Resolves to the addresses of all nodes, including those that are not ready. Each node has its own subdomain of this name. */}}
{{- define "corvo.peers" -}}
{{ include "corvo.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The Secret with the client certificate of the backup job and Prometheus. It is empty if they need none. */}}
{{- define "corvo.clientSecret" -}}
{{- if and (index .Values.flags "tls-client-ca") (not .Values.tls.clientSecretName) -}}
{{- fail "With flags.tls-client-ca, the backup job and the ServiceMonitor need a client certificate. Set tls.clientSecretName to a Secret with tls.crt and tls.key." -}}
{{- end -}}
{{- .Values.tls.clientSecretName -}}
{{- end }}
