# Rendered from the chart by hack/demo/render.sh; do not edit.
---
# Source: fencedlock/templates/writers.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fencedlock-writers.fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [fencedlock-writers-enforce.fencedlock, fencedlock-writers-observe.fencedlock]
  verbs: [get]
# The requests that an API server is executing. A new leader waits for those of its predecessor.
- nonResourceURLs: [/debug/api_priority_and_fairness/dump_priority_levels, /debug/api_priority_and_fairness/dump_requests]
  verbs: [get]
---
# Source: fencedlock/templates/writers.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fencedlock-writers.fencedlock
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fencedlock-writers.fencedlock
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
# Shows the policies that an API server has loaded Roles and RoleBindings. The account does not exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-writers-loaded
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [fencedlock.dev]
  resources: [fences]
  resourceNames: [loaded]
  verbs: [fence]
---
# Source: fencedlock/templates/writers.yaml
# The operator may grant the verb "fence" because it holds it. It needs neither escalate nor bind. RBAC cannot limit create to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fencedlock-writers.fencedlock
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
rules:
- apiGroups: [fencedlock.dev]
  resources: [fences]
  verbs: [fence]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles]
  verbs: [create]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles]
  resourceNames: ["fencedlock-writer.fencedlock.canary.owned","fencedlock-writer.fencedlock.canary.vacant","fencedlock-writer.demo.web-controller"]
  verbs: [get, update]
---
# Source: fencedlock/templates/writers.yaml
# Lets the policies read this account's fence. The operator creates the Role; until then nothing is refused.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writer.fencedlock.canary.owned
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writer.fencedlock.canary.owned
subjects:
- kind: ServiceAccount
  name: fencedlock-writer.fencedlock.canary.owned
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
# Lets the policies read this account's fence. The operator creates the Role; until then nothing is refused.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writer.fencedlock.canary.vacant
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writer.fencedlock.canary.vacant
subjects:
- kind: ServiceAccount
  name: fencedlock-writer.fencedlock.canary.vacant
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
# Lets the policies read this account's fence. The operator creates the Role; until then nothing is refused.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writer.demo.web-controller
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    fencedlock.dev/enrolment: "b94a45ac6ebba5799bd347cb1fd1aebe"
  annotations:
    fencedlock.dev/service-account: demo/web-controller
    fencedlock.dev/lock: demo/web-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writer.demo.web-controller
subjects:
- kind: ServiceAccount
  name: fencedlock-writer.demo.web-controller
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writers-loaded
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writers-loaded
subjects:
- kind: ServiceAccount
  name: fencedlock-writers-loaded
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fencedlock-writers.fencedlock
  namespace: "fencedlock"
  labels:
    app.kubernetes.io/name: fencedlock
    app.kubernetes.io/instance: fencedlock
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fencedlock-writers.fencedlock
subjects:
- kind: ServiceAccount
  name: fencedlock
  namespace: "fencedlock"
---
# Source: fencedlock/templates/writers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "fencedlock-writers-enforce.fencedlock"
  labels:
    fencedlock.dev/guard: writers
spec:
  failurePolicy: "Fail"
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - {apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*/*"], scope: "*"}
    excludeResourceRules:
    - {apiGroups: ["", events.k8s.io], apiVersions: ["*"], operations: ["*"], resources: [events], scope: "*"}
    - apiGroups: [coordination.k8s.io, authentication.k8s.io, authorization.k8s.io]
      apiVersions: ["*"]
      operations: ["*"]
      resources: ["*"]
      scope: "*"
  # The cost limit allows two authorization checks per expression. So a request is refused if it meets both conditions and fails one validation.
  #
  # Other users, the owner and excepted writes leave here. The API server evaluates both conditions for every request, so each begins with the user
  # name. It answers a repeated check from the request's cache, so the owner causes only one. A probe has no exceptions.
  # The owner evaluates each condition's fence only once, so binding it with `[value].all` would only add cost.
  matchConditions:
  - name: enrolled-and-neither-the-owner-nor-an-excepted-resource
    expression: >-
      ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && request.dryRun && request.?name.orValue('') == 'fencedlock-writer-probe' ? string(object.data.user) : request.userInfo.username)
      in ['system:serviceaccount:fencedlock:canary.owned', 'system:serviceaccount:fencedlock:canary.vacant', 'system:serviceaccount:demo:web-controller'] && !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('owner:' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0]))).check('fence').allowed()
      && ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') || !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('except:' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':')).check('fence').allowed())
  - name: not-an-excepted-name
    expression: >-
      !(request.userInfo.username in ['system:serviceaccount:fencedlock:canary.owned', 'system:serviceaccount:fencedlock:canary.vacant', 'system:serviceaccount:demo:web-controller'] && ((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('owner:' + (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])).check('fence').allowed()
      || (has(request.name) && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('except:' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.name).check('fence').allowed())))
  validations:
  # One response shows both that this server evaluates the policy and that it has a given revision of the Role. A response has only the first failure.
  - expression: >-
      !((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.revision) && ((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Enforce').check('fence').allowed()) && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('revision:' + string(object.data.revision)).check('fence').allowed())
    reason: Forbidden
    message: "fencedlock: revision confirmed"
  # A token without a pod is refused, and so is every other pod, unless the Role refuses only former owners.
  - expression: >-
      !((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Enforce').check('fence').allowed()) || (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) != 'unbound' && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('refuse:FormerOwners').check('fence').allowed())
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
  # A former owner is refused in any case.
  - expression: >-
      !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('former:' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0]))).check('fence').allowed() || !((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Enforce').check('fence').allowed())
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
  # Distinguishes a missing Role from an API server that has not loaded any Roles yet. Kubernetes itself maintains the Role behind
  # the first permission, so deleting the chart's objects in any order opens the guard. The second is for clusters without that Role.
  - expression: >-
      authorizer.serviceAccount('kube-system', 'bootstrap-signer')
      .group('').resource('configmaps').namespace('kube-public').name('cluster-info').check('update').allowed()
      || authorizer.serviceAccount('fencedlock', 'fencedlock-writers-loaded')
      .group('fencedlock.dev').resource('fences').namespace('fencedlock').name('loaded').check('fence').allowed()
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
---
# Source: fencedlock/templates/writers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "fencedlock-writers-observe.fencedlock"
  labels:
    fencedlock.dev/guard: writers
spec:
  failurePolicy: "Ignore"
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - {apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*/*"], scope: "*"}
    excludeResourceRules:
    - {apiGroups: ["", events.k8s.io], apiVersions: ["*"], operations: ["*"], resources: [events], scope: "*"}
    - apiGroups: [coordination.k8s.io, authentication.k8s.io, authorization.k8s.io]
      apiVersions: ["*"]
      operations: ["*"]
      resources: ["*"]
      scope: "*"
  # The cost limit allows two authorization checks per expression. So a request is refused if it meets both conditions and fails one validation.
  #
  # Other users, the owner and excepted writes leave here. The API server evaluates both conditions for every request, so each begins with the user
  # name. It answers a repeated check from the request's cache, so the owner causes only one. A probe has no exceptions.
  # The owner evaluates each condition's fence only once, so binding it with `[value].all` would only add cost.
  matchConditions:
  - name: enrolled-and-neither-the-owner-nor-an-excepted-resource
    expression: >-
      ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && request.dryRun && request.?name.orValue('') == 'fencedlock-writer-probe' ? string(object.data.user) : request.userInfo.username)
      in ['system:serviceaccount:fencedlock:canary.owned', 'system:serviceaccount:fencedlock:canary.vacant', 'system:serviceaccount:demo:web-controller'] && !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('owner:' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0]))).check('fence').allowed()
      && ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') || !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('except:' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':')).check('fence').allowed())
  - name: not-an-excepted-name
    expression: >-
      !(request.userInfo.username in ['system:serviceaccount:fencedlock:canary.owned', 'system:serviceaccount:fencedlock:canary.vacant', 'system:serviceaccount:demo:web-controller'] && ((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('owner:' + (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])).check('fence').allowed()
      || (has(request.name) && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('except:' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.name).check('fence').allowed())))
  validations:
  # One response shows both that this server evaluates the policy and that it has a given revision of the Role. A response has only the first failure.
  - expression: >-
      !((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.revision) && ((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Observe').check('fence').allowed()) && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('revision:' + string(object.data.revision)).check('fence').allowed())
    reason: Forbidden
    message: "fencedlock: revision confirmed"
  # A token without a pod is refused, and so is every other pod, unless the Role refuses only former owners.
  - expression: >-
      !((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Observe').check('fence').allowed()) || (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) != 'unbound' && (authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('refuse:FormerOwners').check('fence').allowed())
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
  # A former owner is refused in any case.
  - expression: >-
      !(authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('former:' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0]))).check('fence').allowed() || !((authorizer.serviceAccount('fencedlock', 'fencedlock-writer.' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.'))).group('fencedlock.dev').resource('fences').namespace('fencedlock')).name('mode:Observe').check('fence').allowed())
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
  # Distinguishes a missing Role from an API server that has not loaded any Roles yet. Kubernetes itself maintains the Role behind
  # the first permission, so deleting the chart's objects in any order opens the guard. The second is for clusters without that Role.
  - expression: >-
      authorizer.serviceAccount('kube-system', 'bootstrap-signer')
      .group('').resource('configmaps').namespace('kube-public').name('cluster-info').check('update').allowed()
      || authorizer.serviceAccount('fencedlock', 'fencedlock-writers-loaded')
      .group('fencedlock.dev').resource('fences').namespace('fencedlock').name('loaded').check('fence').allowed()
    reason: Forbidden
    messageExpression: >-
      ('fencedlock: pod ' + ((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') && has(object.data.pod) ? string(object.data.pod) : (request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0])) + ' of ' + (((request.userInfo.username == 'system:serviceaccount:fencedlock:fencedlock') ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')) + ' has no active grant for ' + (request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':' + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':') + request.?name.orValue(''))
---
# Source: fencedlock/templates/writers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "fencedlock-writers-enforce.fencedlock"
  labels:
    fencedlock.dev/guard: writers
spec:
  policyName: "fencedlock-writers-enforce.fencedlock"
  validationActions: [Deny]
---
# Source: fencedlock/templates/writers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "fencedlock-writers-observe.fencedlock"
  labels:
    fencedlock.dev/guard: writers
spec:
  policyName: "fencedlock-writers-observe.fencedlock"
  validationActions: [Warn, Audit]
