{{- define "fencedlock.deletionWarnings" }}
{{- $name := include "fencedlock.name" . }}
definitions:
# Of a boundary.
- name: kind
  expression: oldObject.spec.?type.orValue('')
- name: opens
  expression: oldObject.spec.?deletionPolicy.orValue('') == 'Open' || ${kind} == 'ServiceAccount'
- name: isSql
  expression: has(oldObject.spec.postgres) || has(oldObject.spec.mysql)
- name: hasTables
  expression: >-
    oldObject.spec.?postgres.?tables.hasValue() || oldObject.spec.?postgres.?sharedTables.hasValue()
    || oldObject.spec.?mysql.?tables.hasValue() || oldObject.spec.?mysql.?sharedTables.hasValue()
- name: writers
  expression: oldObject.spec.?postgres.?writerRoles.orValue(oldObject.spec.?mysql.?writerUsers.orValue([]))
- name: isShared
  expression: oldObject.spec.?postgres.?sharedWith.hasValue() || oldObject.spec.?mysql.?sharedWith.hasValue()
- name: remove
  expression: "'fencedlock guard remove ' + oldObject.metadata.name + ' -n ' + oldObject.metadata.namespace"
# Of a lock.
- name: enforcing
  expression: oldObject.?status.?boundaries.orValue([]).filter(entry, entry.?mode.orValue('') == 'Enforce').map(entry, string(entry.name))
- name: allOpen
  expression: oldObject.?status.?deletionPolicy.orValue('') == 'Open'
---
# Says what becomes of an enforcing guard when its boundary is deleted. Refuses nothing: the binding only warns, and errors are ignored.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-advise-boundary-deletion
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [writeboundaries]
  matchConditions:
  - name: enforces
    expression: oldObject.?spec.?mode.orValue('') == 'Enforce'
  validations:
  - expression: >-
      !${opens}
    message: >-
      Deletion allowed. Advice: the operator opens this boundary's guard, so writers without a claim are no longer refused. The guard stays closed if the operator is not running
      or cannot reach it: check with fencedlock audit --cluster
  - expression: >-
      ${opens} || !${isSql} || ${hasTables}
    messageExpression: >-
      'Deletion allowed. Advice: the guard stays in the database without a proof, and still refuses the checked transactions of former owners, but no other writer. To remove it, run '
      + ${remove}
  - expression: >-
      ${opens} || !${hasTables}
    messageExpression: >-
      'Deletion allowed. Advice: the guard stays in the database, and refuses the writes of ' + ${writers}.map(writer, string(writer)).join(', ')
      + ' and of every other role that is not exempt' + (${isShared} ? ' or in sharedWith' : '')
      + ', except with the claim of the last owner. To avoid that, set spec.deletionPolicy: Open before you delete the boundary, or run ' + ${remove}
    message: >-
      Deletion allowed. Advice: the guard stays in the database, and refuses the writer roles except with the claim of the last owner. To avoid that, set spec.deletionPolicy: Open
      before you delete the boundary, or run fencedlock guard remove
  - expression: >-
      ${opens} || ${kind} != 'Redis'
    messageExpression: >-
      'Deletion allowed. Advice: only the last owner keeps a Redis user, so every later owner is refused. To avoid that, start the application with a user of its own, and run '
      + ${remove} + ' --lock ' + oldObject.spec.lockRef.name
  - expression: >-
      ${opens} || ${kind} != 'Kubernetes'
    message: >-
      Deletion allowed. Advice: the guarded objects keep their fence, which refuses every writer except the last owner and exempt users. To avoid that, set spec.mode: Observe and wait
      for the condition Activated before you delete the boundary
---
# A lock's status lists its boundaries with their modes, and says whether all of them open.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-advise-lock-deletion
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [fencedlocks]
  validations:
  - expression: >-
      ${enforcing}.size() == 0 || !${allOpen}
    message: >-
      Deletion allowed. Advice: the operator opens the guards of this lock, so writers without a claim are no longer refused. They stay closed if the operator is not running or
      cannot reach them: check with fencedlock audit --cluster
  - expression: >-
      ${enforcing}.size() == 0 || ${allOpen}
    messageExpression: >-
      'Deletion allowed. Advice: without this lock, each of its enforcing WriteBoundaries (' + ${enforcing}.join(', ') + ') refuses the workers after the last owner, such as '
      + 'the next run or rollout, unless it has deletionPolicy: Open. To avoid that, set that policy or mode: Observe before you delete the lock, or create it again'
    message: >-
      Deletion allowed. Advice: without this lock, its enforcing WriteBoundaries refuse the workers after the last owner, unless they have deletionPolicy: Open. To avoid that, set that
      policy or mode: Observe before you delete the lock, or create it again
{{- range list "boundary" "lock" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-advise-{{ . }}-deletion
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}-advise-{{ . }}-deletion
  validationActions: [Warn]
{{- end }}
{{- end }}
{{- if .Values.admission.enabled }}
{{ include "fencedlock.deletionWarnings" . | include "fencedlock.expand" }}
{{- end }}
