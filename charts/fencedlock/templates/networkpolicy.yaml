{{- if .Values.networkPolicy.enabled }}
# In: the port of the metrics and probes. Out: everything, because the API server and the write boundaries may be anywhere.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "fencedlock.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "fencedlock.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: http
      protocol: TCP
    {{- if .Values.networkPolicy.from }}
    from:
      {{- toYaml .Values.networkPolicy.from | nindent 6 }}
    {{- else if not (or .Values.metrics.serviceMonitor.enabled .Values.metrics.podMonitor.enabled) }}
    # The metrics name the locks of all teams, and nothing is known to scrape them.
    from:
    - podSelector: {}
    {{- end }}
{{- end }}
