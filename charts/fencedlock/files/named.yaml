# What an object cannot be asked, because it carries no fence: its creation after somebody deleted it, its /scale (an object of another kind), and
# writes between its creation and its stamp (docs/kubernetes.md, "Objects by name"). In namespaces with the label fencedlock.dev/named: "true" this is
# judged by the record that the operator keeps in ConfigMap fencedlock-fences there. [OPERATORS] are the operators' user names.
#
# Every API server caches the record, so a grant becomes active only when all of them were seen to judge by it. The record carries the label
# fencedlock.dev/boundary, and is guarded like everything that does.
#
# data  <boundary>: mode, claim kind, epoch, holder, pod uid, one per line; <boundary>_targets: <resource>[.<group>]/<name>, one per line;
#       <boundary>_exempt, <boundary>_status: user names, one per line. No boundary's name has an underscore.
#
# "fencedlock.expand" in templates/_helpers.tpl explains the definitions.
definitions:
- name: sub
  expression: request.?subResource.orValue('')
- name: name
  expression: "request.?name.orValue('') != '' ? request.name : object.?metadata.?name.or(oldObject.?metadata.?name).orValue('')"
- name: thing
  expression: "request.resource.resource + (request.resource.?group.orValue('') != '' ? '.' + request.resource.group : '') + '/' + ${name}"
# The boundary that names the object, as a list of one, or an empty list.
- name: boundaries
  expression: >-
    [${thing}].map(thing, params.?data.orValue({}).filter(k, k.endsWith('_targets') && thing in params.data[k].split('\n')))
    .map(lists, lists.size() > 0, lists[0].replace('_targets', ''))
# The definitions below are about one `boundary` and its `fence`. An incomplete fence enforces, and has no owner.
- name: fence
  expression: >-
    [params.data[?boundary].orValue('').split('\n')].map(lines, lines.size() == 5 ? lines : ['Enforce', '', '0', '', ''])[0]
- name: labelled
  expression: object.?metadata.?labels[?'fencedlock.dev/boundary'].hasValue()
- name: stamp
  expression: request.userInfo.username in [OPERATORS] && request.operation == 'UPDATE' && ${labelled}
# By a claim an owner creates; what it created it writes once it is stamped.
- name: claimed
  expression: request.operation == 'CREATE' && object.metadata.?annotations[?'fencedlock.dev/claim'].orValue('') == fence[2] + '.1.' + fence[3]
- name: owner
  expression: >-
    fence[3] != '' && (fence[1] == 'Annotation' ? ${claimed}
      : fence[4] != '' && request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([''])[0] == fence[4])
# One name stands for many: that of the kubelets' group. Beside those that are listed: an autoscaler scales what somebody told it to.
- name: exempt
  expression: >-
    request.userInfo.username in params.data[?boundary + '_exempt'].orValue('').split('\n')
    || (${sub} == 'status' && params.data[?boundary + '_status'].orValue('').split('\n').exists(name,
        name == request.userInfo.username || (name == 'system:nodes' && name in request.userInfo.?groups.orValue([]))))
    || (${sub} == 'scale' && request.userInfo.username in ['system:serviceaccount:kube-system:horizontal-pod-autoscaler',
        'system:kube-controller-manager'])
- name: housekeeping
  expression: >-
    (request.operation == 'UPDATE' && (object == oldObject || has(oldObject.metadata.deletionTimestamp)))
    || (request.operation == 'UPDATE' && ${sub} == ''
        && request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
        && object.all(k, k == 'metadata' || (k in oldObject && object[k] == oldObject[k])) && oldObject.all(k, k in object))
    || (request.operation == 'DELETE' && request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
- name: createsLabelled
  expression: request.operation == 'CREATE' && ${labelled}
# fencedlock-guard checks that a restored object names no owner. It must also enforce, and belong to the boundary that names it now.
- name: restoring
  expression: >-
    ${createsLabelled} && object.metadata.labels['fencedlock.dev/boundary'] == boundary
    && object.metadata.labels[?'fencedlock.dev/mode'].orValue('') == 'Enforce'
    && authorizer.group('admissionregistration.k8s.io').resource('validatingadmissionpolicies').name('fencedlock-guard').check('update').allowed()
- name: who
  expression: >-
    request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].hasValue()
      ? 'pod ' + request.userInfo.extra['authentication.kubernetes.io/pod-name'][0] : request.userInfo.username
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fencedlock-named
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector:
      matchLabels:
        fencedlock.dev/named: "true"
    objectSelector: {}
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: ["*/*"]
      scope: Namespaced
    # None of these can be a target.
    excludeResourceRules:
    - apiGroups: [""]
      apiVersions: ["*"]
      operations: ["*"]
      resources: [pods/*, events, services/*, endpoints]
      scope: "*"
    - apiGroups: [coordination.k8s.io, events.k8s.io, discovery.k8s.io, fencedlock.dev]
      apiVersions: ["*"]
      operations: ["*"]
      resources: ["*/*"]
      scope: "*"
  # The condition decides, so that an admitted request needs no message. What carries the label is judged by fencedlock-guard; what is created below
  # an object (a token, an eviction) changes nothing of it.
  matchConditions:
  - name: named-and-not-admitted
    expression: >-
      !oldObject.?metadata.?labels[?'fencedlock.dev/boundary'].hasValue() && !(request.operation == 'CREATE' && ${sub} != '')
      && ${boundaries}.exists(boundary, ![${fence}].all(fence,
        fence[0] == 'Observe' || ${stamp} || ${owner} || ${exempt} || ${housekeeping} || ${restoring}))
  validations:
  - expression: "false"
    reason: Forbidden
    messageExpression: >-
      ${boundaries}.map(boundary, [${fence}].map(fence,
        'fencedlock: epoch ' + fence[2] + ' of write boundary ' + boundary + ' belongs to ' + (fence[3] != '' ? fence[3] : 'nobody'))[0])[0]
      + ', and only it may ' + (request.operation == 'CREATE' ? 'create ' : 'write ') + ${thing} + (${sub} != '' ? '/' + ${sub} : '') + ', not '
      + ${who} + (${createsLabelled} ? '. To restore a backup, follow "Restore guarded objects" in docs/recover.md.'
        : '. Stop this work, acquire the lock again and begin anew under the new epoch.')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-named
spec:
  policyName: fencedlock-named
  validationActions: [Deny]
  paramRef:
    name: fencedlock-fences
    parameterNotFoundAction: Allow
