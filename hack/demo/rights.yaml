# Rendered from the chart by hack/demo/render.sh; do not edit.
---
# Source: fencedlock/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fencedlock
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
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
  # An owner's pod tells two lives of one identity apart. RBAC cannot limit this to some pods or fields.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # Epochs are reserved where they outlive a FencedLock, of very many locks in sixteen more. A server-side apply creates them, which can be
  # limited to a name.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames:
    - fencedlock-epochs
    - fencedlock-epochs-0
    - fencedlock-epochs-1
    - fencedlock-epochs-2
    - fencedlock-epochs-3
    - fencedlock-epochs-4
    - fencedlock-epochs-5
    - fencedlock-epochs-6
    - fencedlock-epochs-7
    - fencedlock-epochs-8
    - fencedlock-epochs-9
    - fencedlock-epochs-a
    - fencedlock-epochs-b
    - fencedlock-epochs-c
    - fencedlock-epochs-d
    - fencedlock-epochs-e
    - fencedlock-epochs-f
    verbs: [get, create, patch, update]
  # The record of the fences of named targets.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [fencedlock-fences]
    verbs: [get, update]
  # The record is created, and tested with a dry run that creates a ConfigMap named after the boundary.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
# Source: fencedlock/templates/rbac.yaml
# The operator compares the guard's policies with what it expects, and sees at once when they change. It may not change them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fencedlock-fencedlock-guard
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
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
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fencedlock
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fencedlock-fencedlock-guard
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fencedlock-fencedlock-guard
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-lifecycle
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
# The heartbeat, named after the namespaces that are served. A server-side apply can be limited to a name even when it creates.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [fencedlock-heartbeat]
  verbs: [create, patch]
# The record of enforcing guards, which outlives their boundaries and namespaces. It is created in the same way.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames:
  - fencedlock-guards-0
  - fencedlock-guards-1
  - fencedlock-guards-2
  - fencedlock-guards-3
  - fencedlock-guards-4
  - fencedlock-guards-5
  - fencedlock-guards-6
  - fencedlock-guards-7
  - fencedlock-guards-8
  - fencedlock-guards-9
  - fencedlock-guards-a
  - fencedlock-guards-b
  - fencedlock-guards-c
  - fencedlock-guards-d
  - fencedlock-guards-e
  - fencedlock-guards-f
  verbs: [get, create, patch]
# The operator withdraws its verdicts when its Deployment or its namespace is deleted.
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: ["fencedlock"]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: ["fencedlock"]
  verbs: [get]
---
# Source: fencedlock/templates/rbac.yaml
# The operator's own election. RBAC cannot limit create to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-election
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [fencedlock-operator]
  verbs: [get, update]
---
# Source: fencedlock/templates/rbac.yaml
# Each API server is tried by itself: this is where their addresses are.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-fencedlock-guard
  namespace: default
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
---
# Source: fencedlock/templates/rbac.yaml
# Proofs write to ConfigMaps of the operator's own namespace, which they create and take away.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-canary
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, patch, delete]
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-lifecycle
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-lifecycle
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-election
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-election
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-fencedlock-guard
  namespace: default
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-fencedlock-guard
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-canary
  namespace: fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-canary
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/discovery.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fencedlock-discovery
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
# Each undeclared lock is listed as a FencedLock without a class.
- apiGroups: [fencedlock.dev]
  resources: [fencedlocks]
  verbs: [create, delete]
# Those must leave room in a quota for the declarations.
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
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
---
# Source: fencedlock/templates/discovery.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fencedlock-discovery
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fencedlock-discovery
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: fencedlock
---
# Source: fencedlock/templates/discovery.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fencedlock-discovery
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
spec:
  failurePolicy: Fail
  matchConstraints:
    
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, DELETE]
      resources: [fencedlocks]
  validations:
  - expression: >-
      request.userInfo.username != 'system:serviceaccount:fencedlock:fencedlock' || !has((request.operation == 'DELETE' ? oldObject : object).spec.class)
    message: the operator may create and delete only FencedLocks without a class
    reason: Forbidden
  # A restore from a backup creates them too.
  - expression: >-
      request.operation == 'DELETE' || has(object.spec.class) || request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock'
      || authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(request.namespace).check('acceptrisk').allowed()
    message: "spec.class is required: choose CorrectnessCritical or EfficiencyOnly. Only the operator lists a lock without one"
---
# Source: fencedlock/templates/discovery.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-discovery
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
spec:
  policyName: fencedlock-discovery
  validationActions: [Deny]
