{{- $name := include "corvo.name" . }}
{{- $monitor := .Values.monitoring.serviceMonitor }}
{{- if $monitor.enabled }}
# Scrapes every node through the headless service, because that also lists the nodes that are not ready.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- merge (dict) $monitor.labels (include "corvo.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "corvo.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      path: /metrics
      interval: {{ $monitor.interval }}
      authorization:
        credentials:
          name: {{ required "monitoring.serviceMonitor.keySecret must name a secret with an API key that can read metrics; see docs/operations/monitoring.md" $monitor.keySecret }}
          key: api-key
      {{- with .Values.tls.secretName }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}
        ca:
          secret: { name: {{ . }}, key: ca.crt }
        {{- with include "corvo.clientSecret" $ }}
        cert:
          secret: { name: {{ . }}, key: tls.crt }
        keySecret: { name: {{ . }}, key: tls.key }
        {{- end }}
      {{- end }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name | quote }} }
        # The pod's name is the node's ID, and unlike its address it survives a restart.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- $rules := .Values.monitoring.rules }}
{{- if $rules.enabled }}
{{- $selector := printf "job=%q, namespace=%q" $name .Release.Namespace }}
{{- $text := .Files.Get "files/alerts.yml" | replace "job=~\"corvo.*\"" $selector }}
{{- $runbook := print "runbook_url: " ($rules.runbookUrl | replace "PAGE" "${1}") }}
{{- $groups := (regexReplaceAll `runbook_url: docs/operations/([a-z-]+)\.md` $text $runbook | fromYaml).groups }}
{{- range $rules.disabled }}
{{- if not (contains (printf "- alert: %s\n" .) $text) }}
{{- fail (printf "monitoring.rules.disabled: there is no alert named %s. See the chart's files/alerts.yml for the names." .) }}
{{- end }}
{{- end }}
{{- range $group := $groups }}
{{- $kept := list }}
{{- range $group.rules }}
{{- if not (has .alert $rules.disabled) }}{{ $kept = append $kept . }}{{ end }}
{{- end }}
{{- $_ := set $group "rules" $kept }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- merge (dict) $rules.labels (include "corvo.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
