{{- /* The permissions and the policy that confines them are in one template, so that the permissions never exist alone. */}}
{{- $discover := include "fencedlock.discover" . }}
{{- if .Values.admission.enabled }}
{{- $name := printf "%s-discovery" (include "fencedlock.name" .) }}
{{- $account := include "fencedlock.serviceAccountName" . }}
{{- $operator := printf "system:serviceaccount:%s:%s" .Release.Namespace $account }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, DELETE]
      resources: [fencedlocks]
  validations:
  - expression: >-
      request.userInfo.username != '{{ $operator }}' || !has((request.operation == 'DELETE' ? oldObject : object).spec.class)
    message: the operator may create and delete only FencedLocks without a class
    reason: Forbidden
  # A restore from a backup creates them too.
  - expression: >-
      request.operation == 'DELETE' || has(object.spec.class) || request.userInfo.username == '{{ $operator }}'
      || authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(request.namespace).check('acceptrisk').allowed()
    message: "spec.class is required: choose CorrectnessCritical or EfficiencyOnly. Only the operator lists a lock without one"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- if ne $discover "off" }}
{{- range $namespace := .Values.namespaces | default (list "") }}
{{- $kind := ternary "ClusterRole" "Role" (eq $namespace "") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
rules:
# Each undeclared lock is listed as a FencedLock without a class.
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks]
  verbs: [create, delete]
# Those must leave room in a quota for the declarations.
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
{{- if eq $discover "all" }}
# The workloads, and the ConfigMaps that they refer to, show the locks that are no Leases.
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets]
  verbs: [list]
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [list]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
- kind: ServiceAccount
  name: {{ $account }}
  namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
{{- end }}
