# The demo's second story: a controller's usual RBAC, and the two declarations that fence all of its API writes.
apiVersion: v1
kind: ServiceAccount
metadata: {name: web-controller}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: web-controller}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, patch]}
- {apiGroups: [""], resources: [configmaps, services], verbs: [get, list, watch, create, update, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: web-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web-controller}
subjects: [{kind: ServiceAccount, name: web-controller}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
---
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: web-controller}
spec:
  class: CorrectnessCritical
  purpose: One controller manages the web objects; two would mix two releases.
  coordinator:
    lease: {name: web-controller}
  writeBoundaries: [api-writes]
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: api-writes}
spec:
  lockRef: {name: web-controller}
  type: ServiceAccount
  mode: Enforce
  deletionPolicy: Open
  serviceAccount: {name: web-controller}
