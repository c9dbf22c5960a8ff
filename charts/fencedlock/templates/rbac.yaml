{{- $root := . }}
{{- if .Values.namespaces }}
{{- range .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "fencedlock.name" $root }}
  namespace: {{ . }}
  labels:
    {{- include "fencedlock.labels" $root | nindent 4 }}
rules:
  {{- include "fencedlock.rules" $root | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "fencedlock.name" $root }}
  namespace: {{ . }}
  labels:
    {{- include "fencedlock.labels" $root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "fencedlock.name" $root }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" $root }}
  namespace: {{ $root.Release.Namespace }}
{{- end }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "fencedlock.name" . }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
  {{- include "fencedlock.rules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "fencedlock.name" . }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "fencedlock.name" . }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "fencedlock.name" . }}-lifecycle
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
# The heartbeat, named after the namespaces that are served. A server-side apply can be limited to a name even when it creates.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "fencedlock.heartbeat" . }}]
  verbs: [create, patch]
# The record of enforcing guards, which outlives their boundaries and namespaces. It is created in the same way.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames:
  {{- range until 16 }}
  - {{ printf "fencedlock-guards-%x" . }}
  {{- end }}
  verbs: [get, create, patch]
# The operator withdraws its verdicts when its Deployment or its namespace is deleted.
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [{{ include "fencedlock.name" . | quote }}]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [{{ .Release.Namespace | quote }}]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "fencedlock.name" . }}-lifecycle
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "fencedlock.name" . }}-lifecycle
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
---
# The operator's own election. RBAC cannot limit create to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "fencedlock.name" . }}-election
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "fencedlock.name" . }}-operator]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "fencedlock.name" . }}-election
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "fencedlock.name" . }}-election
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
{{- if .Values.guard.enabled }}
{{- $guard := printf "%s-%s-guard" (include "fencedlock.name" .) .Release.Namespace | trunc 63 | trimSuffix "-" }}
---
# The operator compares the guard's policies with what it expects, and sees at once when they change. It may not change them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $guard }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings, mutatingadmissionpolicies, mutatingadmissionpolicybindings]
  resourceNames: [fencedlock-guard, fencedlock-create, fencedlock-observe, fencedlock-named, fencedlock-carry]
  verbs: [get, list, watch]
# It looks for subjects that could go around the guard. It reads who may do what, follows changes, and changes nothing.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings, clusterroles, clusterrolebindings]
  verbs: [list, watch]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get]
# Whether a namespace asks for named targets to be guarded by a record.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get, list, watch]
# When an API server's process began, which tells apart those that share an address.
- nonResourceURLs: [/metrics/slis]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $guard }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $guard }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
---
# Each API server is tried by itself: this is where their addresses are.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $guard }}
  namespace: default
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $guard }}
  namespace: default
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $guard }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
{{- if .Values.namespaces }}
---
# How many API servers there are: each renews a Lease here. Where all namespaces are served, the operator may list Leases already; some hosted clusters
# allow no Role here.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $guard }}
  namespace: kube-system
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $guard }}
  namespace: kube-system
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $guard }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
{{- end }}
---
# Proofs write to ConfigMaps of the operator's own namespace, which they create and take away.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "fencedlock.name" . }}-canary
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "fencedlock.name" . }}-canary
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "fencedlock.name" . }}-canary
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
{{- end }}
