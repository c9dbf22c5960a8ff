{{- if .Values.rbac.aggregate }}
{{- $name := include "fencedlock.name" . }}
# What people may do, added to the built-in roles. Nobody may write a status, and accepting a risk is a right of its own.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-view
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks, writeboundaries, fencedlocks/status, writeboundaries/status]
  verbs: [get, list, watch]
{{ include "fencedlock.readerRules" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-edit
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks, writeboundaries]
  verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-admin
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [fencedlock.dev]
  resources: [writeboundaries]
  verbs: [acceptrisk]
{{- end }}
