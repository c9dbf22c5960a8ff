# The guard of `type: ServiceAccount`, rendered once per mode. templates/writers.yaml fills in the placeholders, and so does the
# operator, which compares the result with the installed objects. API server defaults are therefore written out.
#
# The fence is the resourceNames of a Role. The policy reads it by authorizing an account that does not exist, so the requester's
# own permissions do not matter. A probe is a dry run by the operator, evaluated as if the account and pod in its data had sent it.
#
# "fencedlock.expand" in templates/_helpers.tpl explains the definitions.
definitions:
- name: probe
  expression: request.userInfo.username == '@OPERATOR@'
# The user name without "system:serviceaccount:".
- name: account
  expression: "(${probe} ? string(object.data.user) : request.userInfo.username).substring(22).replace(':', '.')"
- name: tokensPod
  expression: request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue(['unbound'])[0]
- name: pod
  expression: "${probe} && has(object.data.pod) ? string(object.data.pod) : ${tokensPod}"
# A request for a Namespace carries its name as the namespace, although the object is cluster-scoped.
- name: target
  expression: >-
    request.resource.group + '/' + request.resource.resource + (has(request.subResource) ? '/' + request.subResource : '') + ':'
    + (request.resource.resource == 'namespaces' && request.resource.group == '' ? '' : request.?namespace.orValue('')) + ':'
# The account's Role. `.name(ENTRY).check('fence').allowed()` says whether it has an entry.
- name: fence
  expression: >-
    authorizer.serviceAccount('@NAMESPACE@', 'fencedlock-writer.' + ${account}).group('fencedlock.dev').resource('fences').namespace('@NAMESPACE@')
- name: active
  expression: ${fence}.name('mode:@MODE@').check('fence').allowed()
- name: refusal
  expression: >-
    'fencedlock: pod ' + ${pod} + ' of ' + ${account} + ' has no active grant for ' + ${target} + request.?name.orValue('')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: "@NAME@"
  labels:
    fencedlock.dev/guard: writers
spec:
  failurePolicy: "@FAILURE_POLICY@"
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
      (${probe} && request.dryRun && request.?name.orValue('') == 'fencedlock-writer-probe' ? string(object.data.user) : request.userInfo.username)
      in [@ACCOUNTS@] && !${fence}.name('owner:' + ${pod}).check('fence').allowed()
      && (${probe} || !${fence}.name('except:' + ${target}).check('fence').allowed())
  - name: not-an-excepted-name
    expression: >-
      !(request.userInfo.username in [@ACCOUNTS@] && (${fence}.name('owner:' + ${tokensPod}).check('fence').allowed()
      || (has(request.name) && ${fence}.name('except:' + ${target} + request.name).check('fence').allowed())))
  validations:
  # One response shows both that this server evaluates the policy and that it has a given revision of the Role. A response has only the first failure.
  - expression: >-
      !(${probe} && has(object.data.revision) && ${active} && ${fence}.name('revision:' + string(object.data.revision)).check('fence').allowed())
    reason: Forbidden
    message: "fencedlock: revision confirmed"
  # A token without a pod is refused, and so is every other pod, unless the Role refuses only former owners.
  - expression: >-
      !${active} || (${pod} != 'unbound' && ${fence}.name('refuse:FormerOwners').check('fence').allowed())
    reason: Forbidden
    messageExpression: >-
      ${refusal}
  # A former owner is refused in any case.
  - expression: >-
      !${fence}.name('former:' + ${pod}).check('fence').allowed() || !${active}
    reason: Forbidden
    messageExpression: >-
      ${refusal}
  # Distinguishes a missing Role from an API server that has not loaded any Roles yet. Kubernetes itself maintains the Role behind
  # the first permission, so deleting the chart's objects in any order opens the guard. The second is for clusters without that Role.
  - expression: >-
      authorizer.serviceAccount('kube-system', 'bootstrap-signer')
      .group('').resource('configmaps').namespace('kube-public').name('cluster-info').check('update').allowed()
      || authorizer.serviceAccount('@NAMESPACE@', 'fencedlock-writers-loaded')
      .group('fencedlock.dev').resource('fences').namespace('@NAMESPACE@').name('loaded').check('fence').allowed()
    reason: Forbidden
    messageExpression: >-
      ${refusal}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: "@NAME@"
  labels:
    fencedlock.dev/guard: writers
spec:
  policyName: "@NAME@"
  validationActions: [@ACTIONS@]
