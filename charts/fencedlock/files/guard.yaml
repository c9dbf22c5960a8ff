# The guard of Kubernetes objects: two static policies for the whole cluster (docs/kubernetes.md). An object is guarded while it carries the label
# fencedlock.dev/boundary, which the operator puts there together with the fence when it activates an epoch. [OPERATORS] are the operators' user names.
#
# Everything compares with oldObject: the API server runs admission again whenever its own compare-and-swap is tried again, so that the comparison
# is atomic with the write. Nothing here has params, which come from a cache and lag.
#
# labels       boundary: the WriteBoundary; mode: Observe or Enforce; claim-kind: PodIdentity or Annotation
# annotations  epoch, holder (empty: nobody), holder-uid (of the holder's pod), exempt and status-writers (user names, one per line; system:nodes is every kubelet);
#              claim: "<epoch>.<sequence>.<holder>", the one that a worker may write, and only with claim-kind Annotation;
#              restored: replaces epoch, holder and claim on an object from a backup, until the operator stamps it
#
# "fencedlock.expand" in templates/_helpers.tpl explains the definitions.
definitions:
# Optional maps: a request may lack either object, and an object its labels or annotations.
- name: oldL
  expression: oldObject.?metadata.?labels
- name: newL
  expression: object.?metadata.?labels
- name: oldA
  expression: oldObject.?metadata.?annotations
- name: newA
  expression: object.?metadata.?annotations
- name: fenced
  expression: ${oldL}[?'fencedlock.dev/boundary'].hasValue()
- name: oldB
  expression: ${oldL}[?'fencedlock.dev/boundary'].orValue('')
- name: newB
  expression: ${newL}[?'fencedlock.dev/boundary'].orValue('')
# The epoch, the holder and the claims have a meaning only if the object is fenced.
- name: storedEpoch
  expression: int(${oldA}[?'fencedlock.dev/epoch'].orValue('0'))
- name: oldEpoch
  expression: "${fenced} ? ${storedEpoch} : 0"
- name: holder
  expression: ${oldA}[?'fencedlock.dev/holder'].orValue('')
- name: byClaim
  expression: ${oldL}[?'fencedlock.dev/claim-kind'].orValue('') == 'Annotation'
- name: lastClaim
  expression: ${oldA}[?'fencedlock.dev/claim'].orValue('')
- name: claim
  expression: ${newA}[?'fencedlock.dev/claim'].orValue('')
- name: nextClaim
  expression: >-
    [${lastClaim}.split('.', 3)].map(last, string(${storedEpoch}) + '.'
      + (last.size() == 3 && last[0] == string(${storedEpoch}) && last[2] == ${holder} && last[1].size() <= 16 && last[1].matches('^[1-9][0-9]*$')
         ? string(int(last[1]) + 1) : '1')
      + '.' + ${holder})[0]
- name: operator
  expression: request.userInfo.username in [OPERATORS]
- name: sub
  expression: request.?subResource.orValue('')
- name: sameMetadata
  expression: ${newA} == ${oldA} && ${newL} == ${oldL}
# Whether everything that is ours in the object is as it was. A worker's claim is judged on its own. Most writes change neither labels nor
# annotations, which is the cheaper question.
- name: kept
  expression: >-
    object == null || ['labels', 'annotations'].all(part,
      [oldObject.?metadata[?part].orValue({})].all(old, [object.?metadata[?part].orValue({})].all(new, new == old || (
        old.all(k, !k.startsWith('fencedlock.dev/') || new[?k] == old[?k] || (k == 'fencedlock.dev/claim' && part == 'annotations' && ${byClaim}))
        && new.all(k, !k.startsWith('fencedlock.dev/') || k in old || (k == 'fencedlock.dev/claim' && part == 'annotations' && ${byClaim}))))))
# What the operator may do to the fence: move it up; at the same epoch and holder change the exemptions and the mode; take it away altogether.
# `labels` and `annotations` are those of the new object.
- name: isFence
  expression: >-
    annotations[?'fencedlock.dev/epoch'].orValue('').matches('^[1-9][0-9]*$') && annotations['fencedlock.dev/epoch'].size() <= 16
    && ['holder', 'holder-uid', 'exempt', 'status-writers'].all(k, ('fencedlock.dev/' + k) in annotations)
    && labels[?'fencedlock.dev/mode'].orValue('') in ['Observe', 'Enforce']
    && labels[?'fencedlock.dev/claim-kind'].orValue('') in ['PodIdentity', 'Annotation']
- name: sameOwner
  expression: >-
    ['fencedlock.dev/holder', 'fencedlock.dev/holder-uid', 'fencedlock.dev/claim'].all(k, annotations[?k].orValue('') == ${oldA}[?k].orValue(''))
    && labels[?'fencedlock.dev/claim-kind'] == ${oldL}[?'fencedlock.dev/claim-kind']
- name: moved
  expression: >-
    ${operator} && object != null && [${newL}.orValue({})].all(labels, [${newA}.orValue({})].all(annotations, ${newB} == ''
      ? [labels, annotations].all(part, !part.exists(k, k.startsWith('fencedlock.dev/')))
      : ${isFence} && ${oldB} in ['', string(labels['fencedlock.dev/boundary'])]
        && [int(annotations['fencedlock.dev/epoch'])].all(epoch, epoch <= 9007199254740991
           && [${oldEpoch}].all(old, epoch > old || (epoch == old && ${sameOwner})))))
- name: holdersPod
  expression: >-
    [request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([''])[0]].all(uid,
      uid != '' && uid == ${oldA}[?'fencedlock.dev/holder-uid'].orValue(''))
- name: owner
  expression: "${byClaim} ? object != null && ${holder} != '' && ${claim} == ${nextClaim} : ${holdersPod}"
# Listed in the WriteBoundary with a reason, put here by the operator, protected like the fence.
- name: exempt
  expression: request.userInfo.username in ${oldA}[?'fencedlock.dev/exempt'].orValue('').split('\n')
# One name stands for many: that of the kubelets' group. By way of a status nobody has the object deleted.
- name: writesStatus
  expression: >-
    ${sub} == 'status' && ${oldA}[?'fencedlock.dev/status-writers'].orValue('').split('\n').exists(name,
      name == request.userInfo.username || (name == 'system:nodes' && name in request.userInfo.?groups.orValue([])))
    && ['ownerReferences', 'finalizers'].all(k, object.metadata[?k].orValue([]) == oldObject.metadata[?k].orValue([]))
# Once deletion began, finalizers may be removed.
- name: finalizes
  expression: >-
    has(oldObject.metadata.deletionTimestamp) && has(oldObject.metadata.finalizers) && [object.metadata.?finalizers.orValue([])].all(left,
      left.size() < oldObject.metadata.finalizers.size() && left.all(f, f in oldObject.metadata.finalizers))
# The garbage collector gives up dead owners, and orphans dependents.
- name: disowns
  expression: >-
    request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
    && has(oldObject.metadata.ownerReferences)
    && object.metadata.?ownerReferences.orValue([]).all(r, oldObject.metadata.ownerReferences.exists(o, o.uid == r.uid))
# Whether nothing changes but the metadata's `field`.
- name: changesOnlyField
  expression: >-
    [object, oldObject].all(side, side.all(k, k == 'metadata' || object[?k] == oldObject[?k])
      && side.metadata.all(k, k in [field, 'managedFields', 'resourceVersion', 'generation'] || object.metadata[?k] == oldObject.metadata[?k]))
- name: housekeeping
  expression: >-
    request.operation == 'UPDATE'
      ? object == oldObject || (${sub} == ''
        && ((${finalizes} ? ['finalizers'] : []) + (${disowns} ? ['ownerReferences'] : [])).exists(field, ${changesOnlyField}))
      : request.operation == 'DELETE' && request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
# An object from a backup names no epoch and no holder, so it admits no owner. The record of named targets holds owners in its data.
# A user who may change this policy may create such an object, and write it until it is stamped. That adds no new bypass.
- name: restoring
  expression: >-
    [(oldObject == null ? object : oldObject).metadata.?annotations.orValue({})].all(a, 'fencedlock.dev/restored' in a
      && !['epoch', 'holder', 'holder-uid', 'claim'].exists(k, ('fencedlock.dev/' + k) in a))
    && !(${newB} == 'fencedlock-fences' && has(object.data) && size(object.data) > 0)
    && authorizer.group('admissionregistration.k8s.io').resource('validatingadmissionpolicies').name('fencedlock-guard').check('update').allowed()
- name: who
  expression: >-
    request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].hasValue()
      ? 'pod ' + request.userInfo.extra['authentication.kubernetes.io/pod-name'][0] : request.userInfo.username
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fencedlock-guard
  annotations:
    # The value guard.exemptSubjects, for the operator's bypass audit. It has no effect on admission.
    fencedlock.dev/exempt-subjects: "[]"
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    # Matches when the stored object or the new one carries the label.
    objectSelector:
      matchExpressions:
      - {key: fencedlock.dev/boundary, operator: Exists}
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: ["*/*"]
      scope: Namespaced
  # Most writes are the owner's or an exempt user's, and change no label and no annotation. Nothing below is asked then: the API server works out
  # each message, also of what it accepts.
  matchConditions:
  - name: not-a-plain-write-of-an-admitted-user
    expression: >-
      !(request.operation == 'UPDATE' && ((${holdersPod} && !${byClaim}) || ${exempt}) && ${sameMetadata} && ${fenced})
  validations:
  - expression: >-
      ${moved} || ${kept} || (oldObject == null && ${restoring})
    reason: Forbidden
    messageExpression: >-
      ${operator} && ${oldB} != '' && ${newB} != '' && ${oldB} != ${newB}
        ? 'fencedlock: this object is fenced by write boundary ' + ${oldB} + ', and cannot be by ' + ${newB} + ' as well'
        : 'fencedlock: only the operator may set labels and annotations under fencedlock.dev/ on what write boundary '
          + (${oldB} != '' ? ${oldB} : ${newB}) + ' guards, and move its fence only up from epoch ' + string(${oldEpoch})
          + (request.operation == 'CREATE' ? '. To restore a backup, follow "Restore guarded objects" in docs/recover.md.' : '')
  # A write that keeps the fence. Its object is fenced, because the policy matches no other.
  - expression: >-
      ${owner} || ${exempt} || ${writesStatus} || !${kept} || ${housekeeping} || ${restoring}
    reason: Forbidden
    messageExpression: >-
      'fencedlock: epoch ' + string(${storedEpoch}) + ' of write boundary ' + ${oldB} + ' belongs to '
      + (${holder} != '' ? ${holder} : 'nobody') + ', and this request is not by it (' + ${who}
      + (${byClaim} ? ', claim "' + ${claim} + '"; the next one is "' + ${nextClaim} + '"' : '')
      + '). Stop this work, acquire the lock again and begin anew under the new epoch.'
  - expression: >-
      !${byClaim} || !${fenced} || object == null || ${operator} || ${claim} == ${lastClaim} || ${claim} == ${nextClaim}
    reason: Forbidden
    messageExpression: >-
      !${byClaim} ? '' : 'fencedlock: the next claim on what write boundary ' + ${oldB} + ' guards is "' + ${nextClaim} + '"'
  # Room for the next stamp: an owner that filled all of it could not be succeeded.
  - expression: >-
      ${operator} || ${newA} == ${oldA} || [${newA}.orValue({})].all(a, a.map(k, size(bytes(k)) + size(bytes(a[k]))).sum() <= 245760)
    reason: Forbidden
    messageExpression: >-
      'fencedlock: the annotations of what write boundary ' + ${newB} + ' guards may have 245760 bytes together, so that those of the next owner fit in'
---
# Refuses, unless the boundary only observes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-guard
spec:
  policyName: fencedlock-guard
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
      - {key: fencedlock.dev/mode, operator: NotIn, values: [Observe]}
---
# Nobody but the operator creates what carries the label, in any mode: it would be a fence that nobody activated. A restore is the one exception.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-create
spec:
  policyName: fencedlock-guard
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups: ["*"]
      apiVersions: ["*"]
      operations: [CREATE]
      resources: ["*/*"]
      scope: Namespaced
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-observe
spec:
  policyName: fencedlock-guard
  validationActions: [Audit, Warn]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
      - {key: fencedlock.dev/mode, operator: In, values: [Observe]}
