{{- if .Values.rbac.auditRole }}
# Bound to nobody. Who runs `fencedlock audit --cluster` or `fencedlock ui` needs it, in one namespace or, with --all-namespaces, in the whole cluster:
#   kubectl create clusterrolebinding fencedlock-audit --clusterrole={{ include "fencedlock.name" . }}-audit --user=USER
# It reads. Of pods it gets one by its name, to tell the workload of a Lease's owner, and of namespaces the one that is audited, to tell a wrong name;
# without these rights it does not tell. Workloads and their ConfigMaps show locks that are no Leases.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "fencedlock.name" . }}-audit
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
rules:
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks, writeboundaries]
  verbs: [list, watch]
{{ include "fencedlock.readerRules" . }}
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets]
  verbs: [list]
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [list]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list]
- apiGroups: [""]
  resources: [pods, namespaces]
  verbs: [get]
{{- if .Values.guard.enabled }}
# To find the subjects that could bypass a guard. This needs a cluster-wide binding.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings, clusterroles, clusterrolebindings]
  verbs: [get, list]
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings, mutatingadmissionpolicies, mutatingadmissionpolicybindings]
  verbs: [get]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get]
- apiGroups: [""]
  resources: [serviceaccounts, configmaps]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets]
  verbs: [get]
{{- end }}
{{- end }}
