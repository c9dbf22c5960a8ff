{{- /*
After `helm uninstall`, a Job withdraws the verdicts that the operator has left. It runs once the release is deleted, so a broken operator does not
matter, and a broken image only makes Helm report an error after the deadline.

`lookup` is empty without a cluster. `helm template` must not render this, or `kubectl apply` would run it at once.
*/}}
{{- if lookup "v1" "ServiceAccount" .Release.Namespace "" }}
{{- $name := printf "%s-withdraw" (include "fencedlock.name" .) }}
{{- $metadata := dict "name" $name "labels" (dict "app.kubernetes.io/name" "fencedlock-withdraw" "app.kubernetes.io/instance" .Release.Name) }}
{{- $hook := dict "helm.sh/hook" "post-delete" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- toYaml $metadata | nindent 2 }}
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
{{- range $namespace := .Values.namespaces | uniq | default (list "") }}
{{- $kind := empty $namespace | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- toYaml $metadata | nindent 2 }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
rules:
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks, writeboundaries]
  verbs: [get, list]
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks/status, writeboundaries/status]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- toYaml $metadata | nindent 2 }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml $metadata | nindent 2 }}
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
    helm.sh/hook-weight: "1"
spec:
  # Includes the time to schedule the pod and to pull the image. Helm waits for 5 minutes.
  activeDeadlineSeconds: 120
  template:
    metadata:
      labels:
        {{- toYaml (merge (dict) $metadata.labels .Values.podLabels) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- with index $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- include "fencedlock.podSecurityContext" . | nindent 8 }}
      containers:
      - name: withdraw
        image: {{ include "fencedlock.image" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [operator, --withdraw]
        env:
        - name: FENCEDLOCK_NAMESPACES
          value: {{ join "," .Values.namespaces | quote }}
        resources:
          {{- toYaml .Values.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
{{- end }}
