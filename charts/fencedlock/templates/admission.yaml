{{- define "fencedlock.admission" }}
{{- $name := include "fencedlock.name" . }}
definitions:
- name: ns
  expression: object.metadata.namespace
- name: secrets
  expression: >-
    (has(object.spec.postgres) && has(object.spec.postgres.connection) ? [object.spec.postgres.connection.secretKeyRef.name] : [])
    + (has(object.spec.redis) && has(object.spec.redis.connection) ? [object.spec.redis.connection.secretKeyRef.name] : [])
    + (has(object.spec.external) && has(object.spec.external.ledger) && has(object.spec.external.ledger.connection) ? [object.spec.external.ledger.connection.secretKeyRef.name] : [])
    + (has(object.spec.connection) ? [object.spec.connection.secretName] : [])
    + (has(object.spec.connection) && has(object.spec.connection.tls) && has(object.spec.connection.tls.caSecretKeyRef) ? [object.spec.connection.tls.caSecretKeyRef.name] : [])
    + (has(object.spec.connection) && has(object.spec.connection.tls) && has(object.spec.connection.tls.clientSecretName) ? [object.spec.connection.tls.clientSecretName] : [])
    + (has(object.spec.mysql) && has(object.spec.mysql.connection) ? [object.spec.mysql.connection.secretKeyRef.name] : [])
# What somebody has to answer for in a `spec`.
- name: risks
  expression: >-
    [has(spec.riskAcceptance) ? [dyn(spec.riskAcceptance)] : [],
    has(spec.harmlessWrites) ? [dyn(spec.harmlessWrites)] : [],
    has(spec.postgres) && has(spec.postgres.exemptRoles) ? [dyn(spec.postgres.exemptRoles)] : [],
    has(spec.postgres) && has(spec.postgres.exemptMembersOf) ? [dyn(spec.postgres.exemptMembersOf)] : [],
    has(spec.postgres) && has(spec.postgres.exemptFunctions) ? [dyn(spec.postgres.exemptFunctions)] : [],
    has(spec.postgres) && has(spec.postgres.sharedWith) ? [dyn(spec.postgres.sharedWith)] : [],
    has(spec.serviceAccount) && has(spec.serviceAccount.exceptions) ? [dyn(spec.serviceAccount.exceptions)] : [],
    has(spec.serviceAccount) && has(spec.serviceAccount.exemptSubjects) ? [dyn(spec.serviceAccount.exemptSubjects)] : [],
    has(spec.serviceAccount) && has(spec.serviceAccount.reacquire) && spec.serviceAccount.reacquire == 'Allow' ? [dyn('Allow')] : [],
    has(spec.redis) && has(spec.redis.exemptUsers) ? [dyn(spec.redis.exemptUsers)] : [],
    has(spec.mysql) && has(spec.mysql.exemptUsers) ? [dyn(spec.mysql.exemptUsers)] : [],
    has(spec.mysql) && has(spec.mysql.sharedWith) ? [dyn(spec.mysql.sharedWith)] : [],
    has(spec.kubernetes) && has(spec.kubernetes.exemptions) ? [dyn(spec.kubernetes.exemptions)] : [],
    has(spec.kubernetes) && has(spec.kubernetes.exemptSubjects) ? [dyn(spec.kubernetes.exemptSubjects)] : [],
    has(spec.kubernetes) && has(spec.kubernetes.statusWriters) ? [dyn(spec.kubernetes.statusWriters)] : [],
    has(spec.kubernetes) && has(spec.kubernetes.reacquire) && spec.kubernetes.reacquire == 'Allow' ? [dyn('Allow')] : []]
# What that is about. It does not follow a boundary to another receiver, another database, or other tables and objects.
- name: place
  expression: >-
    has(spec.external) ? [dyn(spec.external.receiver), has(spec.external.refusesBy) ? dyn(spec.external.refusesBy) : dyn('')] :
    has(spec.kubernetes) ? [dyn(spec.kubernetes.targets)] :
    has(spec.serviceAccount) ? [dyn(spec.serviceAccount.name)] :
    has(spec.mysql) ? [has(spec.connection) ? dyn(spec.connection) : dyn(''),
    has(spec.mysql.connection) ? dyn(spec.mysql.connection) : dyn(''),
    has(spec.mysql.tables) ? dyn(spec.mysql.tables) : dyn(''),
    has(spec.mysql.sharedTables) ? dyn(spec.mysql.sharedTables) : dyn('')] :
    has(spec.redis) ? [dyn(spec.redis), has(spec.connection) ? dyn(spec.connection) : dyn('')] :
    has(spec.postgres) ? [has(spec.connection) ? dyn(spec.connection) : dyn(''),
    has(spec.postgres.connection) ? dyn(spec.postgres.connection) : dyn(''),
    has(spec.postgres.tables) ? dyn(spec.postgres.tables) : dyn(''),
    has(spec.postgres.sharedTables) ? dyn(spec.postgres.sharedTables) : dyn(''),
    has(spec.postgres.conditionalUpdate) ? dyn(spec.postgres.conditionalUpdate) : dyn('')] : []
- name: sameRisks
  expression: >-
    oldObject != null && [[object.spec, oldObject.spec].map(spec, [dyn(${risks}), dyn(${place})])].all(both, both[0] == both[1])
- name: targets
  expression: object.spec.kubernetes.targets
# What somebody must be allowed to update, as group/resource/name: each object by its name, or of more than 32 names whole resources.
- name: rights
  expression: >-
    ${targets}.map(t, has(t.names) ? t.names.size() : 1).sum() <= 32
    ? ${targets}.map(t, (has(t.names) ? t.names : ['']).map(n, t.group + '/' + t.resource + '/' + n).join('%')).join('%').split('%')
    : ${targets}.map(t, t.group + '/' + t.resource + '/')
---
# A WriteBoundary makes the operator use a Secret and lock others out. So whoever creates or changes one must be allowed to do both
# without it, and needs a right of its own to accept a risk.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-authorize
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [writeboundaries]
  matchConditions:
  - name: the-declaration-changes
    expression: oldObject == null || object.spec != oldObject.spec
  validations:
  {{- /* An expression may ask the authorizer only twice, so each of a connection's three Secrets has its own. */}}
  {{- range $index := until 3 }}
  - expression: >-
      ${secrets}.size() <= {{ $index }}
      || authorizer.group('').resource('secrets').namespace(${ns}).name(${secrets}[{{ $index }}]).check('get').allowed()
    messageExpression: >-
      ${secrets}.size() <= {{ $index }} ? '' :
      'the operator would read Secret ' + ${secrets}[{{ $index }}] + ' for you, so you must be allowed to: get secrets in namespace ' + ${ns}
    reason: Forbidden
  {{- end }}
  - expression: >-
      ${secrets}.size() <= 3
    message: a WriteBoundary may reference at most three Secrets
  - expression: >-
      [object.spec].all(spec, ${risks}.all(r, r.size() == 0)) || ${sameRisks}
      || authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(${ns}).name(object.metadata.name).check('acceptrisk').allowed()
    messageExpression: >-
      'riskAcceptance, harmlessWrites, exemptRoles, exemptMembersOf, exemptFunctions, sharedWith, exemptUsers, exemptions, exceptions, exemptSubjects, statusWriters and reacquire: Allow accept a risk. Setting them, or pointing a boundary that '
      + 'has them at another receiver, database, table, key or object, requires a separate permission: acceptrisk writeboundaries.fencedlock.dev in namespace ' + ${ns}
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-authorize
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-authorize
  validationActions: [Deny]
---
# A lock's status describes its owner's pod, so its author must be allowed to read the pods that the operator reads for it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-pod-namespace
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [fencedlocks]
  matchConditions:
  - name: pods-in-another-namespace
    expression: object.spec.?coordinator.?lease.?podNamespace.orValue(request.namespace) != request.namespace
  # Revoking an owner and recovering a lock change the spec too, and must not need this permission.
  - name: the-coordinator-changes
    expression: oldObject == null || object.spec.coordinator != oldObject.spec.coordinator
  validations:
  - expression: authorizer.group('').resource('pods').namespace(object.spec.coordinator.lease.podNamespace).check('get').allowed()
    messageExpression: >-
      'with podNamespace, the operator would read pods for you, so you must be allowed to: get pods in namespace '
      + object.spec.coordinator.lease.podNamespace
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-pod-namespace
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-pod-namespace
  validationActions: [Deny]
---
# Declaring a standby gone removes a limit, so it needs the same permission as accepting one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-forget-standby
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [writeboundaries]
  matchConditions:
  - name: a-new-request
    expression: >-
      object.metadata.?annotations[?'fencedlock.dev/forget-standby'].hasValue()
      && object.metadata.?annotations[?'fencedlock.dev/forget-standby'] != oldObject.metadata.?annotations[?'fencedlock.dev/forget-standby']
  validations:
  - expression: >-
      authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(object.metadata.namespace).name(object.metadata.name).check('acceptrisk').allowed()
    messageExpression: >-
      'declaring a standby gone accepts a risk, and requires a separate permission: acceptrisk writeboundaries.fencedlock.dev in namespace '
      + object.metadata.namespace
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-forget-standby
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-forget-standby
  validationActions: [Deny]
{{- /* An expression may ask the authorizer twice and a policy 28 times (each costs 350,000 of 1,000,000 and of 10,000,000, from 1.32 on), and a boundary has
up to 32 targets. So there are two policies, each for half of them. */}}
{{- range $half := list 0 1 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-targets-{{ $half }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" $ | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [writeboundaries]
  matchConditions:
  - name: the-declaration-changes
    expression: oldObject == null || object.spec != oldObject.spec
  - name: has-targets
    expression: has(object.spec.kubernetes)
  validations:
  {{- range $pair := until 8 }}
  {{- $first := add (mul $half 16) (mul $pair 2) }}
  - expression: >-
      [${rights}].all(rights, [{{ $first }}, {{ add $first 1 }}].all(i, i >= rights.size() || [rights[i].split('/')].all(r,
      authorizer.group(r[0]).resource(r[1]).namespace(${ns}).name(r[2]).check('update').allowed())))
    messageExpression: >-
      'a boundary refuses others on its targets, so you must be allowed to change them yourself: update '
      + ${targets}.map(t, t.group == '' ? t.resource : t.resource + '.' + t.group).join(', ') + ' in namespace ' + ${ns}
      + (${targets}.exists(t, has(t.names)) ? '; permissions on single objects count for up to 32 names in one boundary' : '')
    reason: Forbidden
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-targets-{{ $half }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}-targets-{{ $half }}
  validationActions: [Deny]
{{- end }}
---
# Asks at kubectl apply for the purpose of a critical lock, which no verdict mentions. Refuses nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-advise
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [fencedlocks]
  matchConditions:
  - name: critical
    expression: object.spec.?class.orValue('') == 'CorrectnessCritical'
  validations:
  - expression: has(object.spec.purpose)
    message: "Applied. Advice: this lock is correctness-critical and spec.purpose does not say what two owners would corrupt"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-advise
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-advise
  validationActions: [Warn]
---
# Warns when a boundary is switched to Enforce although mode Observe counted writes that will then be refused.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-advise-enforce
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- include "fencedlock.servedNamespaces" . | nindent 4 }}
    resourceRules:
    - apiGroups: [fencedlock.dev]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [writeboundaries]
  matchConditions:
  - name: switched-to-enforce
    expression: object.spec.?mode.orValue('') == 'Enforce' && oldObject.spec.?mode.orValue('') != 'Enforce'
  validations:
  - expression: oldObject.?status.?observed.?wouldRefuse.orValue(0) == 0
    messageExpression: >-
      'Applied. Advice: mode Observe counted ' + string(oldObject.status.observed.wouldRefuse) + ' writes that mode Enforce refuses: '
      + 'if their writers still run, set spec.mode back to Observe, where fencedlock status lists them'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-advise-enforce
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-advise-enforce
  validationActions: [Warn]
{{- end }}
{{- if .Values.admission.enabled }}
{{ include "fencedlock.admission" . | include "fencedlock.expand" }}
{{- end }}
