# helm test: the kinds are served, and the operator's ServiceAccount has every right that it needs. It uses the operator's own image,
# which is the only one that is there for certain.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "fencedlock.name" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: fencedlock-test
    app.kubernetes.io/instance: {{ .Release.Name }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: {{ include "fencedlock.serviceAccountName" . }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "fencedlock.podSecurityContext" . | nindent 4 }}
  containers:
  - name: check
    image: {{ include "fencedlock.image" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args: [operator, --check]
    env:
    - name: FENCEDLOCK_NAMESPACES
      value: {{ join "," .Values.namespaces | quote }}
    - name: FENCEDLOCK_ELECTION_NAMESPACE
      value: {{ .Release.Namespace }}
    - name: FENCEDLOCK_ELECTION_LEASE
      value: {{ include "fencedlock.name" . }}-operator
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
