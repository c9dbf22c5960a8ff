# GKE publishes no manifests. These are the add-ons of Kubernetes on Google Compute Engine, whose names GKE's clusters share.
# kubernetes/kubernetes, in cluster/addons: rbac/kubelet-api-auth/kube-apiserver-kubelet-api-admin-binding.yaml,
# rbac/kubelet-cert-rotation/kubelet-certificate-management.yaml, metadata-agent/stackdriver/metadata-agent-rbac.yaml
- {binding: kube-apiserver-kubelet-api-admin, users: [kube-apiserver], rules: ["* nodes/proxy"]}
- {binding: "stackdriver:metadata-agent", accounts: [kube-system/metadata-agent], rules: ["get,list,watch * *"]}
# The last two users, and the next binding, are taken from published listings of GKE clusters. That binding's rules are assumed from its purpose.
- binding: gce:beta:kubelet-certificate-bootstrap
  users: [kubelet, kubelet-bootstrap, kubelet-nodepool-bootstrap]
  rules: [create certificatesigningrequests/nodeclient certificates.k8s.io]
- {binding: "system:gcp-controller-manager", users: ["system:gcp-controller-manager"], rules: [approve signers certificates.k8s.io]}
