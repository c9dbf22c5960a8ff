# k3s-io/k3s: manifests/rolebindings.yaml, manifests/ccm.yaml, manifests/local-storage.yaml
# k3s-io/helm-controller: pkg/controllers/chart/chart.go, which binds the account of each packaged chart
- {binding: helm-kube-system-traefik, accounts: [kube-system/helm-traefik], role: cluster-admin}
- {binding: helm-kube-system-traefik-crd, accounts: [kube-system/helm-traefik-crd], role: cluster-admin}
- {binding: kube-apiserver-kubelet-admin, users: [kube-apiserver], rules: ["* nodes/proxy"]}
- binding: k3s-cloud-controller-manager
  users: [k3s-cloud-controller-manager]
  rules: ["* daemonsets apps", "* nodes", "create serviceaccounts,namespaces", "get,create,update leases coordination.k8s.io"]
- binding: local-path-provisioner-bind
  accounts: [kube-system/local-path-provisioner-service-account]
  rules: ["* endpoints,persistentvolumes,pods"]
