# openshift/openshift-apiserver: pkg/bootstrappolicy/policy.go, pkg/bootstrappolicy/controller_policy.go
# openshift/cluster-kube-apiserver-operator: manifests/0000_20_kube-apiserver-operator_04_clusterrolebinding.yaml
# openshift/cluster-monitoring-operator: manifests/0000_50_cluster-monitoring-operator_02-role.yaml
- {binding: cluster-admins, users: ["system:admin"], groups: ["system:cluster-admins"], role: cluster-admin}
- binding: system:openshift:operator:kube-apiserver-operator
  accounts: [openshift-kube-apiserver-operator/kube-apiserver-operator]
  role: cluster-admin
- {binding: "system:node-admins", users: ["system:master"], groups: ["system:node-admins"], rules: ["* nodes/proxy"]}
- binding: system:scope-impersonation
  groups: ["system:authenticated", "system:unauthenticated"]
  rules: [impersonate userextras/scopes.authorization.openshift.io authentication.k8s.io]
- {binding: "system:openshift:controller:build-controller", accounts: [openshift-infra/build-controller], rules: ["get,list,create,delete pods"]}
- binding: system:openshift:controller:serviceaccount-pull-secrets-controller
  accounts: [openshift-infra/serviceaccount-pull-secrets-controller]
  rules: [create serviceaccounts/token, "create,update,patch,delete secrets"]
- binding: cluster-monitoring-operator
  accounts: [openshift-monitoring/cluster-monitoring-operator]
  rules: ["create,update,delete roles,rolebindings,clusterroles,clusterrolebindings rbac.authorization.k8s.io", "* configmaps,secrets", "* statefulsets apps"]
