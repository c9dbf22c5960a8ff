{{- $writers := include "fencedlock.writers" . | fromJsonArray }}
{{- if $writers }}
{{- if gt (len $writers) 256 }}
{{- fail "guard.writers and guard.accounts have more than 256 entries: move some to another release" }}
{{- end }}
{{- if not .Values.guard.enabled }}
{{- fail "an entry of guard.writers or guard.accounts requires guard.enabled, which lets the operator test the guard at every API server" }}
{{- end }}
{{- $namespace := .Release.Namespace }}
{{- $operator := printf "system:serviceaccount:%s:%s" $namespace (include "fencedlock.serviceAccountName" .) }}
{{- /* Proofs use two accounts that do not exist. */}}
{{- $canaries := list (dict "serviceAccount" (print $namespace "/canary.owned")) (dict "serviceAccount" (print $namespace "/canary.vacant")) }}
{{- $users := list }}
{{- $roles := list }}
{{- $keys := list }}
{{- range concat $canaries $writers }}
{{- $user := print "system:serviceaccount:" (replace "/" ":" .serviceAccount) }}
{{- $role := print "fencedlock-writer." (replace "/" "." .serviceAccount) }}
{{- $key := print (.lock | default "") "/" (base .serviceAccount) }}
{{- if has $user (prepend $.Values.guard.operators $operator) }}
{{- fail (printf "guard.writers or guard.accounts: %s is the operator's own ServiceAccount, and a fenced operator could never reopen the guard: remove the entry" .serviceAccount) }}
{{- end }}
{{- if or (has $user $users) (has $key $keys) }}
{{- fail (printf "guard.writers or guard.accounts: %s is listed twice, or its lock has another account of that name: keep one entry" .serviceAccount) }}
{{- end }}
{{- if and .lock $.Values.namespaces }}
{{- range list (dir .lock) (dir .serviceAccount) }}
{{- if not (has . $.Values.namespaces) }}
{{- fail (printf "guard.writers or guard.accounts refers to namespace %s, which the operator does not serve: add it to namespaces" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- $users = append $users $user }}
{{- $roles = append $roles $role }}
{{- $keys = append $keys $key }}
---
# Lets the policies read this account's fence. The operator creates the Role; until then nothing is refused.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
  {{- if .lock }}
    fencedlock.dev/enrolment: {{ sha256sum $key | trunc 32 | quote }}
  annotations:
    fencedlock.dev/service-account: {{ .serviceAccount }}
    fencedlock.dev/lock: {{ .lock }}
  {{- end }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
- kind: ServiceAccount
  name: {{ $role }}
  namespace: {{ $namespace | quote }}
{{- end }}
---
# Shows the policies that an API server has loaded Roles and RoleBindings. The account does not exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-writers-loaded
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [fencedlock.dev]
  resources: [fences]
  resourceNames: [loaded]
  verbs: [fence]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writers-loaded
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writers-loaded
subjects:
- kind: ServiceAccount
  name: fencedlock-writers-loaded
  namespace: {{ $namespace | quote }}
---
# The operator may grant the verb "fence" because it holds it. It needs neither escalate nor bind. RBAC cannot limit create to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-writers.{{ $namespace }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [fencedlock.dev]
  resources: [fences]
  verbs: [fence]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles]
  verbs: [create]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles]
  resourceNames: {{ toJson $roles }}
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fencedlock-writers.{{ $namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [fencedlock-writers-enforce.{{ $namespace }}, fencedlock-writers-observe.{{ $namespace }}]
  verbs: [get]
# The requests that an API server is executing. A new leader waits for those of its predecessor.
- nonResourceURLs: [/debug/api_priority_and_fairness/dump_priority_levels, /debug/api_priority_and_fairness/dump_requests]
  verbs: [get]
{{- range list "Role" "ClusterRole" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ . }}Binding
metadata:
  name: fencedlock-writers.{{ $namespace }}
  {{- if eq . "Role" }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ . }}
  name: fencedlock-writers.{{ $namespace }}
subjects:
- kind: ServiceAccount
  name: {{ include "fencedlock.serviceAccountName" $ }}
  namespace: {{ $namespace | quote }}
{{- end }}
{{- range $mode := list "Enforce" "Observe" }}
{{- $enforces := eq $mode "Enforce" }}
---
{{ $.Files.Get "files/writers.yaml"
  | include "fencedlock.expand"
  | replace "@NAME@" (printf "fencedlock-writers-%s.%s" (lower $mode) $namespace)
  | replace "@MODE@" $mode
  | replace "@FAILURE_POLICY@" (ternary "Fail" "Ignore" $enforces)
  | replace "@ACTIONS@" (ternary "Deny" "Warn, Audit" $enforces)
  | replace "@NAMESPACE@" $namespace
  | replace "@OPERATOR@" $operator
  | replace "@ACCOUNTS@" (printf "'%s'" (join "', '" $users)) }}
{{- end }}
{{- end }}
