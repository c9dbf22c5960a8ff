{{/* The name of everything in the release. */}}
{{- define "fencedlock.name" -}}
{{ .Release.Name | trunc 53 | trimSuffix "-" }}
{{- end }}

{{- define "fencedlock.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (include "fencedlock.name" .) }}
{{- end }}

{{/* What tells this release's pods from all others. It never changes: a Deployment's selector is immutable. */}}
{{- define "fencedlock.selector" -}}
app.kubernetes.io/name: fencedlock
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/*
A published chart has its image's digest in an annotation. As a default value, the digest would override a user's tag, and
`helm upgrade --reuse-values` would keep the old image.
*/}}
{{- define "fencedlock.image" -}}
{{- $published := index .Chart.Annotations "fencedlock.dev/image" -}}
{{- with .Values.image -}}
{{- $tagged := printf "%s:%s" .repository (.tag | default $.Chart.AppVersion) -}}
{{- if .digest }}{{ .repository }}@{{ .digest }}
{{- else if hasPrefix (print $tagged "@") $published }}{{ $published }}
{{- else }}{{ $tagged }}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "fencedlock.labels" -}}
{{ include "fencedlock.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/*
Resolves a value that is auto, true or false. Takes the value and the meaning of auto; renders "true" or nothing.
An absent value is auto: `helm upgrade --reuse-values` keeps the old chart's defaults, which lack every newer value.
*/}}
{{- define "fencedlock.isEnabled" -}}
{{- if kindIs "bool" (first .) | ternary (first .) (last .) }}true{{ end -}}
{{- end }}

{{/* The security context of every pod. OpenShift assigns a UID from the namespace's range and rejects any other. */}}
{{- define "fencedlock.podSecurityContext" -}}
runAsNonRoot: true
{{- if include "fencedlock.isEnabled" (list .Values.fixedUser (not (.Capabilities.APIVersions.Has "security.openshift.io/v1"))) }}
runAsUser: 65532
runAsGroup: 65532
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{/* What the operator may do, once for the cluster or once in each namespace. Each rule says what it is for. */}}
{{- define "fencedlock.rules" -}}
# Declarations are read; only their status is written.
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks, writeboundaries]
  verbs: [get, list, watch]
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks/status, writeboundaries/status]
  verbs: [update]
# Leases say who owns a lock. They are never written.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, list, watch]
{{- if include "fencedlock.isEnabled" (list .Values.rbac.readPods true) }}
# An owner's pod tells two lives of one identity apart. RBAC cannot limit this to some pods or fields.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch]
{{- else if .Values.guard.enabled }}
{{- fail "rbac.readPods: false requires guard.enabled: false, because the guard identifies owners by their pods" }}
{{- end }}
# Epochs are reserved where they outlive a FencedLock, of very many locks in sixteen more. A server-side apply creates them, which can be
# limited to a name.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames:
  - fencedlock-epochs
  {{- range until 16 }}
  - {{ printf "fencedlock-epochs-%x" . }}
  {{- end }}
  verbs: [get, create, patch, update]
{{- if .Values.guard.enabled }}
# The record of the fences of named targets.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fencedlock-fences]
  verbs: [get, update]
{{- end }}
{{- /* A release that does not install the policies cannot know whether the other one has guard.named. */}}
{{- if and .Values.guard.enabled (or .Values.guard.named (not .Values.guard.install)) }}
# The record is created, and tested with a dry run that creates a ConfigMap named after the boundary.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [create]
{{- end }}
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
{{- end }}

{{/* The name of the heartbeat Lease, after the namespaces that are served. The operator derives the same name. */}}
{{- define "fencedlock.heartbeat" -}}
fencedlock-heartbeat{{ with .Values.namespaces }}-{{ uniq . | sortAlpha | join "," | sha256sum | trunc 10 }}{{ end }}
{{- end }}

{{/* The entries of guard.writers and guard.accounts, as a JSON list in the form of the former. With --reuse-values, null cannot remove a key, so an empty lock does. */}}
{{- define "fencedlock.writers" -}}
{{- $writers := .Values.guard.writers | default list }}
{{- range $account, $lock := .Values.guard.accounts }}
{{- $entry := dict "serviceAccount" $account "lock" $lock }}
{{- if and $lock (not (has $entry $writers)) }}
{{- $writers = append $writers $entry }}
{{- end }}
{{- end }}
{{- toJson $writers }}
{{- end }}

{{/* What status, ui and audit --cluster read besides locks. These rules count only in a ClusterRoleBinding. */}}
{{- define "fencedlock.readerRules" -}}
# Whether an operator is running. RBAC cannot limit a list to the label of its heartbeat.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
# Whether the guards are in force.
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [fencedlock-guard, fencedlock-create, fencedlock-named, fencedlock-writers-enforce.{{ .Release.Namespace }}]
  verbs: [list]
{{- with include "fencedlock.writers" . | fromJsonArray }}
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings]
  resourceNames:
  {{- range . }}
  - fencedlock-writer.{{ replace "/" "." .serviceAccount }}
  {{- end }}
  verbs: [list]
{{- end }}
{{- end }}

{{/* Which namespaces a cluster-wide policy is about: those that are served. */}}
{{- define "fencedlock.servedNamespaces" -}}
{{- with .Values.namespaces -}}
namespaceSelector:
  matchExpressions:
  - key: kubernetes.io/metadata.name
    operator: In
    values:
      {{- toYaml . | nindent 6 }}
{{- end -}}
{{- end }}

{{/*
Expands the definitions in admission policies. No policy may have `variables`: an API server without the fix for kubernetes#135757 keeps those of
all policies in one map, and crashes if it compiles one policy while it evaluates another.

Takes YAML documents, of which the first lists `definitions`, and renders the others. Each ${name} becomes that definition's expression, on one line
and in parentheses, so it belongs in a block scalar. A definition may use earlier ones. The operator does the same in crates/kubernetes/src/definitions.rs.

Each use is evaluated again. To evaluate a value once, bind it: `[value].all(name, condition)` or `[value].map(name, result)[0]`. That is not lazy,
so the value must not fail. Keep the result short, because older API servers process an expression's whole text for each request.
*/}}
{{- define "fencedlock.expand" -}}
{{- $documents := splitn "\n---\n" 2 . -}}
{{- $text := $documents._1 -}}
{{- range reverse (fromYaml $documents._0).definitions -}}
{{- $text = replace (printf "${%s}" .name) (printf "(%s)" (regexReplaceAll "\\s+" .expression " ")) $text -}}
{{- end -}}
{{ $text }}
{{- end }}

{{/* metrics.lockLabels, separated by commas. `helm upgrade --reuse-values` can leave the value unset. */}}
{{- define "fencedlock.lockLabels" -}}
{{ hasKey .Values.metrics "lockLabels" | ternary .Values.metrics.lockLabels (list "team") | join "," }}
{{- end }}

{{/* What the operator discovers: off, leases or all. It gets the permissions only together with an admission policy. */}}
{{- define "fencedlock.discover" -}}
{{- if not (and .Values.admission.enabled (include "fencedlock.isEnabled" (list (.Values.discovery).enabled true))) }}off
{{- else if include "fencedlock.isEnabled" (list .Values.rbac.readPods true) }}all
{{- else }}leases
{{- end -}}
{{- end }}
