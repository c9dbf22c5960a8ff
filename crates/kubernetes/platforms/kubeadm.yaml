# kubeadm, and what kind adds to it.
# kubernetes/kubernetes: cmd/kubeadm/app/phases/kubeconfig/kubeconfig.go (EnsureAdminClusterRoleBindingImpl), cmd/kubeadm/app/phases/bootstraptoken/node/tlsbootstrap.go
# kubernetes-sigs/kind: pkg/build/nodeimage/const_storage.go
- {binding: "kubeadm:cluster-admins", groups: ["kubeadm:cluster-admins"], role: cluster-admin}
- binding: kubeadm:node-autoapprove-bootstrap
  groups: ["system:bootstrappers:kubeadm:default-node-token"]
  rules: [create certificatesigningrequests/nodeclient certificates.k8s.io]
- binding: kubeadm:node-autoapprove-certificate-rotation
  groups: ["system:nodes"]
  rules: [create certificatesigningrequests/selfnodeclient certificates.k8s.io]
# Recent versions add this one. It is taken from published listings of their clusters.
- {binding: "kubeadm:apiserver-kubelet-client", users: [kube-apiserver-kubelet-client], rules: ["* nodes/proxy"]}
- binding: local-path-provisioner-bind
  accounts: [local-path-storage/local-path-provisioner-service-account]
  rules: ["* endpoints,persistentvolumes,pods"]
