{{- define "fencedlock.downgradeWarning" }}
{{- $name := printf "%s-advise-downgrade" (include "fencedlock.name" .) }}
definitions:
# The paths of the fields of spec and status in a `crd`, and of their own fields.
- name: paths
  expression: >-
    [crd.spec.versions[0].schema.openAPIV3Schema.properties].map(root, ['spec', 'status'].map(part,
    root[part].properties.map(field, ([part + '.' + string(field)] + (has(root[part].properties[field].properties)
    ? root[part].properties[field].properties.map(inner, part + '.' + string(field) + '.' + string(inner)) : [])).join(' ')).join(' ')).join(' '))[0].split(' ')
- name: dropped
  expression: >-
    [[dyn(oldObject), dyn(object)].map(crd, ${paths})].map(both, both[0].filter(path, !(path in both[1])
    && (path.split('.').size() == 2 || path.substring(0, path.lastIndexOf('.')) in both[1])))[0]
---
# A rollback replaces the CRDs before it deletes this policy. The API server then drops the fields that they lack from every object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [apiextensions.k8s.io]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [customresourcedefinitions]
      resourceNames: [fencedlocks.fencedlock.dev, writeboundaries.fencedlock.dev]
  validations:
  - expression: >-
      ${dropped}.size() == 0
    messageExpression: >-
      'Applied. Advice: this older definition drops ' + ${dropped}.join(', ') + ' from all ' + request.name
      + '. Follow "Roll back" in the manual, and apply your declarations again after the next upgrade'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Warn]
{{- end }}
{{- if and .Values.admission.enabled .Values.crds.enabled }}
{{ include "fencedlock.downgradeWarning" . | include "fencedlock.expand" }}
{{- end }}
