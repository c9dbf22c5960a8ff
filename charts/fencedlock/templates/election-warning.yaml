{{- with include "fencedlock.writers" . | fromJsonArray }}
{{- $name := printf "fencedlock-writers-election.%s" $.Release.Namespace }}
{{- $users := list }}
{{- range . }}
{{- $users = append $users (print "system:serviceaccount:" (replace "/" ":" .serviceAccount)) }}
{{- end }}
# In mode Observe, a pod gets one warning when it acquires a Lease. `fencedlock status` looks for it in the pod's log: without it, a log
# that has no other warning proves nothing. This policy refuses nothing, and is no part of the guard.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [leases]
  matchConditions:
  - name: an-enrolled-account-acquires-it
    expression: >-
      request.userInfo.username in {{ toJson $users }} && object.?spec.?holderIdentity.orValue('') != ''
      && (oldObject == null || oldObject.?spec.?holderIdentity.orValue('') != object.spec.holderIdentity)
  validations:
  - expression: >-
      !authorizer.serviceAccount('{{ $.Release.Namespace }}', 'fencedlock-writer.' + request.userInfo.username.substring(22).replace(':', '.'))
      .group('fencedlock.dev').resource('fences').namespace('{{ $.Release.Namespace }}').name('mode:Observe').check('fence').allowed()
    message: "fencedlock: mode Observe tests whether this client logs warnings. Nothing is wrong"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Warn]
{{- end }}
