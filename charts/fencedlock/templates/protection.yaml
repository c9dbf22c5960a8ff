{{- /* The policies that keep an audited team from removing a finding. Each judges only a change, so stored objects keep working. */}}
{{- define "fencedlock.protections" }}
definitions:
- name: mayAcceptRisk
  expression: authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(request.namespace).check('acceptrisk').allowed()
- name: permission
  expression: "' requires a separate permission: acceptrisk writeboundaries.fencedlock.dev in namespace ' + request.namespace"
- name: wasCritical
  expression: oldObject != null && oldObject.spec.?class.orValue('') == 'CorrectnessCritical'
# The operator lists a deleted lock without a class, and records the one that it had.
- name: isDeletedCritical
  expression: oldObject.?status.?deletedLock.?class.orValue('') == 'CorrectnessCritical' && !has(oldObject.spec.class)
- name: unlisted
  expression: oldObject.spec.?writeBoundaries.orValue([]).filter(name, !(name in object.spec.?writeBoundaries.orValue([]))).map(name, string(name))
# A policy has no clock. But the API server notes the time of the request in the entry of whoever changes a field.
- name: expirySetAt
  expression: >-
    object.metadata.?managedFields.orValue([]).filter(entry, entry.?fieldsV1[?'f:spec'][?'f:riskAcceptance'][?'f:expires'].hasValue())
    .map(entry, timestamp(entry.time))
---
protect-locks:
  operations: [UPDATE]
  resources: [fencedlocks]
  applies: >-
    (${wasCritical} || ${isDeletedCritical}) && object.spec != oldObject.spec
  validations:
  - expression: >-
      object.spec.?class.orValue('') != 'EfficiencyOnly' || ${mayAcceptRisk}
    messageExpression: >-
      'changing the class of a critical lock' + ${permission}
    reason: Forbidden
  - expression: >-
      ${unlisted}.size() == 0 || ${mayAcceptRisk}
    messageExpression: >-
      'removing ' + ${unlisted}.join(', ') + ' from spec.writeBoundaries of a critical lock' + ${permission}
    reason: Forbidden
{{- if .Values.admission.protectDeletions }}
protect-deletions:
  operations: [DELETE]
  resources: [fencedlocks, writeboundaries]
  # A boundary does not show the class of its lock.
  applies: >-
    request.resource.resource == 'writeboundaries' || ${wasCritical}
  validations:
  - expression: >-
      namespaceObject.status.phase == 'Terminating' || ${mayAcceptRisk}
    messageExpression: >-
      'deleting a critical lock or a WriteBoundary' + ${permission}
    reason: Forbidden
{{- else }}
protect-deletions:
  operations: [DELETE]
  resources: [fencedlocks, writeboundaries]
  applies: >-
    request.resource.resource == 'writeboundaries'
    ? oldObject.spec.?mode.orValue('') == 'Enforce'
    && (oldObject.spec.?deletionPolicy.orValue('') == 'Open' || oldObject.spec.?type.orValue('') == 'ServiceAccount')
    : ${wasCritical} && oldObject.?status.?boundaries.orValue([]).exists(entry, entry.?deletionPolicy.orValue('') == 'Open')
  validations:
  - expression: >-
      namespaceObject.status.phase == 'Terminating' || ${mayAcceptRisk}
    messageExpression: >-
      'a deletion that can open a guard in mode Enforce' + ${permission}
    reason: Forbidden
{{- end }}
{{- if .Values.admission.protectEnforce }}
protect-enforce:
  operations: [UPDATE]
  resources: [writeboundaries]
  applies: >-
    oldObject.spec.?mode.orValue('') == 'Enforce' && object.spec.?mode.orValue('') != 'Enforce'
  validations:
  - expression: >-
      ${mayAcceptRisk}
    messageExpression: >-
      'switching from mode Enforce to Observe' + ${permission}
    reason: Forbidden
{{- end }}
{{- if .Values.admission.requireBoundary }}
require-boundary:
  operations: [CREATE, UPDATE]
  resources: [fencedlocks]
  applies: >-
    object.spec.?class.orValue('') == 'CorrectnessCritical' && !${wasCritical}
  validations:
  - expression: object.spec.?writeBoundaries.orValue([]).size() > 0
    message: "this cluster requires a boundary for a new critical lock: list one in spec.writeBoundaries. fencedlock init generates both"
{{- end }}
{{- with .Values.admission.maxAcceptanceDays }}
limit-acceptances:
  operations: [CREATE, UPDATE]
  resources: [writeboundaries]
  applies: >-
    has(object.spec.riskAcceptance) && (oldObject == null || oldObject.spec.?riskAcceptance != object.spec.?riskAcceptance)
  validations:
  - expression: >-
      ${expirySetAt}.all(time, timestamp(object.spec.riskAcceptance.expires) <= time + duration('{{ mul . 24 }}h'))
    message: "in this cluster, a risk acceptance lasts at most {{ int . }} days: set an earlier spec.riskAcceptance.expires"
  - expression: >-
      ${expirySetAt}.size() > 0
    message: "the term of the risk acceptance cannot be checked without metadata.managedFields: use kubectl apply --server-side"
{{- end }}
{{- end }}

{{- if .Values.admission.enabled }}
{{- range $suffix, $policy := include "fencedlock.protections" . | include "fencedlock.expand" | fromYaml }}
{{- $name := printf "%s-%s" (include "fencedlock.name" $) $suffix }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" $ | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: {{ toJson $policy.operations }}
      resources: {{ toJson $policy.resources }}
  matchConditions:
  - name: applies
    expression: {{ quote $policy.applies }}
  validations:
    {{- toYaml $policy.validations | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
{{- end }}
