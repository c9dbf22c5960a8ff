---
# Makes `kubectl delete -f install.yaml` keep the data: the CRDs with every lock, and the namespace with the record of guards. The operator
# also keeps its permissions, with which it withdraws its verdicts. This must stay last, because kubectl deletes in the file's order.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fencedlock-keep
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: fencedlock
    resourceRules:
    - apiGroups: [apiextensions.k8s.io]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [customresourcedefinitions]
      resourceNames: [fencedlocks.fencedlock.dev, writeboundaries.fencedlock.dev]
    - apiGroups: ["", rbac.authorization.k8s.io]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [namespaces, serviceaccounts, clusterroles, clusterrolebindings]
      resourceNames: [fencedlock]
  matchConditions:
  - name: helm-has-not-taken-it-over
    expression: "!oldObject.metadata.?annotations[?'meta.helm.sh/release-name'].hasValue()"
  validations:
  - expression: "false"
    message: >-
      kept, so that uninstalling loses no lock and no epoch. kubectl delete -f install.yaml removes this policy last, so a second run
      deletes them too. Without that file, first run: kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding
      fencedlock-keep
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fencedlock-keep
spec:
  policyName: fencedlock-keep
  validationActions: [Deny]
