{{- if .Values.admission.enabled }}
{{- $name := include "fencedlock.name" . }}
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
  variables:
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
  # What somebody has to answer for, as it is and as it was.
  - name: risks
    expression: >-
      [has(object.spec.riskAcceptance) ? [dyn(object.spec.riskAcceptance)] : [],
      has(object.spec.harmlessWrites) ? [dyn(object.spec.harmlessWrites)] : [],
      has(object.spec.postgres) && has(object.spec.postgres.exemptRoles) ? [dyn(object.spec.postgres.exemptRoles)] : [],
      has(object.spec.postgres) && has(object.spec.postgres.exemptMembersOf) ? [dyn(object.spec.postgres.exemptMembersOf)] : [],
      has(object.spec.postgres) && has(object.spec.postgres.exemptFunctions) ? [dyn(object.spec.postgres.exemptFunctions)] : [],
      has(object.spec.postgres) && has(object.spec.postgres.sharedWith) ? [dyn(object.spec.postgres.sharedWith)] : [],
      has(object.spec.serviceAccount) && has(object.spec.serviceAccount.exceptions) ? [dyn(object.spec.serviceAccount.exceptions)] : [],
      has(object.spec.serviceAccount) && has(object.spec.serviceAccount.exemptSubjects) ? [dyn(object.spec.serviceAccount.exemptSubjects)] : [],
      has(object.spec.serviceAccount) && has(object.spec.serviceAccount.reacquire) && object.spec.serviceAccount.reacquire == 'Allow' ? [dyn('Allow')] : [],
      has(object.spec.redis) && has(object.spec.redis.exemptUsers) ? [dyn(object.spec.redis.exemptUsers)] : [],
      has(object.spec.mysql) && has(object.spec.mysql.exemptUsers) ? [dyn(object.spec.mysql.exemptUsers)] : [],
      has(object.spec.mysql) && has(object.spec.mysql.sharedWith) ? [dyn(object.spec.mysql.sharedWith)] : [],
      has(object.spec.kubernetes) && has(object.spec.kubernetes.exemptions) ? [dyn(object.spec.kubernetes.exemptions)] : [],
      has(object.spec.kubernetes) && has(object.spec.kubernetes.exemptSubjects) ? [dyn(object.spec.kubernetes.exemptSubjects)] : [],
      has(object.spec.kubernetes) && has(object.spec.kubernetes.statusWriters) ? [dyn(object.spec.kubernetes.statusWriters)] : [],
      has(object.spec.kubernetes) && has(object.spec.kubernetes.reacquire) && object.spec.kubernetes.reacquire == 'Allow' ? [dyn('Allow')] : []]
  - name: risksBefore
    expression: >-
      oldObject == null ? [[], [], [], [], [], [], [], [], [], [], [], [], [], [], [], []] :
      [has(oldObject.spec.riskAcceptance) ? [dyn(oldObject.spec.riskAcceptance)] : [],
      has(oldObject.spec.harmlessWrites) ? [dyn(oldObject.spec.harmlessWrites)] : [],
      has(oldObject.spec.postgres) && has(oldObject.spec.postgres.exemptRoles) ? [dyn(oldObject.spec.postgres.exemptRoles)] : [],
      has(oldObject.spec.postgres) && has(oldObject.spec.postgres.exemptMembersOf) ? [dyn(oldObject.spec.postgres.exemptMembersOf)] : [],
      has(oldObject.spec.postgres) && has(oldObject.spec.postgres.exemptFunctions) ? [dyn(oldObject.spec.postgres.exemptFunctions)] : [],
      has(oldObject.spec.postgres) && has(oldObject.spec.postgres.sharedWith) ? [dyn(oldObject.spec.postgres.sharedWith)] : [],
      has(oldObject.spec.serviceAccount) && has(oldObject.spec.serviceAccount.exceptions) ? [dyn(oldObject.spec.serviceAccount.exceptions)] : [],
      has(oldObject.spec.serviceAccount) && has(oldObject.spec.serviceAccount.exemptSubjects) ? [dyn(oldObject.spec.serviceAccount.exemptSubjects)] : [],
      has(oldObject.spec.serviceAccount) && has(oldObject.spec.serviceAccount.reacquire) && oldObject.spec.serviceAccount.reacquire == 'Allow' ? [dyn('Allow')] : [],
      has(oldObject.spec.redis) && has(oldObject.spec.redis.exemptUsers) ? [dyn(oldObject.spec.redis.exemptUsers)] : [],
      has(oldObject.spec.mysql) && has(oldObject.spec.mysql.exemptUsers) ? [dyn(oldObject.spec.mysql.exemptUsers)] : [],
      has(oldObject.spec.mysql) && has(oldObject.spec.mysql.sharedWith) ? [dyn(oldObject.spec.mysql.sharedWith)] : [],
      has(oldObject.spec.kubernetes) && has(oldObject.spec.kubernetes.exemptions) ? [dyn(oldObject.spec.kubernetes.exemptions)] : [],
      has(oldObject.spec.kubernetes) && has(oldObject.spec.kubernetes.exemptSubjects) ? [dyn(oldObject.spec.kubernetes.exemptSubjects)] : [],
      has(oldObject.spec.kubernetes) && has(oldObject.spec.kubernetes.statusWriters) ? [dyn(oldObject.spec.kubernetes.statusWriters)] : [],
      has(oldObject.spec.kubernetes) && has(oldObject.spec.kubernetes.reacquire) && oldObject.spec.kubernetes.reacquire == 'Allow' ? [dyn('Allow')] : []]
  # What that is about. It does not follow a boundary to another receiver, another database, or other tables and objects.
  - name: place
    expression: >-
      has(object.spec.external) ? [dyn(object.spec.external.receiver), has(object.spec.external.refusesBy) ? dyn(object.spec.external.refusesBy) : dyn('')] :
      has(object.spec.kubernetes) ? [dyn(object.spec.kubernetes.targets)] :
      has(object.spec.serviceAccount) ? [dyn(object.spec.serviceAccount.name)] :
      has(object.spec.mysql) ? [has(object.spec.connection) ? dyn(object.spec.connection) : dyn(''),
      has(object.spec.mysql.connection) ? dyn(object.spec.mysql.connection) : dyn(''),
      has(object.spec.mysql.tables) ? dyn(object.spec.mysql.tables) : dyn(''),
      has(object.spec.mysql.sharedTables) ? dyn(object.spec.mysql.sharedTables) : dyn('')] :
      has(object.spec.redis) ? [dyn(object.spec.redis), has(object.spec.connection) ? dyn(object.spec.connection) : dyn('')] :
      has(object.spec.postgres) ? [has(object.spec.connection) ? dyn(object.spec.connection) : dyn(''),
      has(object.spec.postgres.connection) ? dyn(object.spec.postgres.connection) : dyn(''),
      has(object.spec.postgres.tables) ? dyn(object.spec.postgres.tables) : dyn(''),
      has(object.spec.postgres.sharedTables) ? dyn(object.spec.postgres.sharedTables) : dyn(''),
      has(object.spec.postgres.conditionalUpdate) ? dyn(object.spec.postgres.conditionalUpdate) : dyn('')] : []
  - name: placeBefore
    expression: >-
      oldObject == null ? [] :
      has(oldObject.spec.external) ? [dyn(oldObject.spec.external.receiver), has(oldObject.spec.external.refusesBy) ? dyn(oldObject.spec.external.refusesBy) : dyn('')] :
      has(oldObject.spec.kubernetes) ? [dyn(oldObject.spec.kubernetes.targets)] :
      has(oldObject.spec.serviceAccount) ? [dyn(oldObject.spec.serviceAccount.name)] :
      has(oldObject.spec.mysql) ? [has(oldObject.spec.connection) ? dyn(oldObject.spec.connection) : dyn(''),
      has(oldObject.spec.mysql.connection) ? dyn(oldObject.spec.mysql.connection) : dyn(''),
      has(oldObject.spec.mysql.tables) ? dyn(oldObject.spec.mysql.tables) : dyn(''),
      has(oldObject.spec.mysql.sharedTables) ? dyn(oldObject.spec.mysql.sharedTables) : dyn('')] :
      has(oldObject.spec.redis) ? [dyn(oldObject.spec.redis), has(oldObject.spec.connection) ? dyn(oldObject.spec.connection) : dyn('')] :
      has(oldObject.spec.postgres) ? [has(oldObject.spec.connection) ? dyn(oldObject.spec.connection) : dyn(''),
      has(oldObject.spec.postgres.connection) ? dyn(oldObject.spec.postgres.connection) : dyn(''),
      has(oldObject.spec.postgres.tables) ? dyn(oldObject.spec.postgres.tables) : dyn(''),
      has(oldObject.spec.postgres.sharedTables) ? dyn(oldObject.spec.postgres.sharedTables) : dyn(''),
      has(oldObject.spec.postgres.conditionalUpdate) ? dyn(oldObject.spec.postgres.conditionalUpdate) : dyn('')] : []
  validations:
  {{- /* An expression may ask the authorizer only twice, so each of a connection's three Secrets has its own. */}}
  {{- range $index := until 3 }}
  - expression: >-
      variables.secrets.size() <= {{ $index }}
      || authorizer.group('').resource('secrets').namespace(variables.ns).name(variables.secrets[{{ $index }}]).check('get').allowed()
    messageExpression: >-
      variables.secrets.size() <= {{ $index }} ? '' :
      'the operator would read Secret ' + variables.secrets[{{ $index }}] + ' for you, so you must be allowed to: get secrets in namespace ' + variables.ns
    reason: Forbidden
  {{- end }}
  - expression: variables.secrets.size() <= 3
    message: a WriteBoundary may reference at most three Secrets
  - expression: >-
      variables.risks.all(r, r.size() == 0) || (variables.risks == variables.risksBefore && variables.place == variables.placeBefore)
      || authorizer.group('fencedlock.dev').resource('writeboundaries').namespace(variables.ns).name(object.metadata.name).check('acceptrisk').allowed()
    messageExpression: >-
      'riskAcceptance, harmlessWrites, exemptRoles, exemptMembersOf, exemptFunctions, sharedWith, exemptUsers, exemptions, exceptions, exemptSubjects, statusWriters and reacquire: Allow accept a risk. Setting them, or pointing a boundary that '
      + 'has them at another receiver, database, table, key or object, requires a separate permission: acceptrisk writeboundaries.fencedlock.dev in namespace ' + variables.ns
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
  variables:
  - name: ns
    expression: object.metadata.namespace
  - name: targets
    expression: object.spec.kubernetes.targets
  # What somebody must be allowed to update, as group/resource/name: each object by its name, or of more than 32 names whole resources.
  - name: rights
    expression: >-
      variables.targets.map(t, has(t.names) ? t.names.size() : 1).sum() <= 32
      ? variables.targets.map(t, (has(t.names) ? t.names : ['']).map(n, t.group + '/' + t.resource + '/' + n).join('%')).join('%').split('%')
      : variables.targets.map(t, t.group + '/' + t.resource + '/')
  validations:
  {{- range $pair := until 8 }}
  {{- $first := add (mul $half 16) (mul $pair 2) }}
  - expression: >-
      [{{ $first }}, {{ add $first 1 }}].all(i, i >= variables.rights.size() || [variables.rights[i].split('/')].all(r,
      authorizer.group(r[0]).resource(r[1]).namespace(variables.ns).name(r[2]).check('update').allowed()))
    messageExpression: >-
      'a boundary refuses others on its targets, so you must be allowed to change them yourself: update '
      + variables.targets.map(t, t.group == '' ? t.resource : t.resource + '.' + t.group).join(', ') + ' in namespace ' + variables.ns
      + (variables.targets.exists(t, has(t.names)) ? '; permissions on single objects count for up to 32 names in one boundary' : '')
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
    expression: object.spec.class == 'CorrectnessCritical'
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
