{{- if .Values.metrics.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "fencedlock.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
    {{- with .Values.metrics.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $labels := "" }}
  {{- range include "fencedlock.lockLabels" . | splitList "," | compact }}
  {{- $labels = printf "%s, label_%s" $labels (regexReplaceAll "[^A-Za-z0-9]" . "_") }}
  {{- end }}
  {{- $rules := .Files.Get "files/rules.yaml" | replace ", label_team" $labels | fromYaml }}
  {{- with $manual := .Values.metrics.prometheusRule.manualUrl }}
  {{- range $rules.groups }}
  {{- range .rules }}
  {{- $_ := set .annotations "runbook_url" (printf "%s/runbooks.md#%s" (trimSuffix "/" $manual) (lower .alert)) }}
  {{- end }}
  {{- end }}
  {{- end }}
  {{- toYaml $rules | nindent 2 }}
{{- end }}
