# awsdocs/amazon-eks-user-guide: doc_source/eks-add-ons.md, doc_source/default-roles-users.md
- {binding: "eks:addon-cluster-admin", users: ["eks:addon-manager"], role: cluster-admin}
- {binding: "eks:k8s-metrics", users: ["eks:k8s-metrics"], rules: ["list endpoints,nodes,pods", list deployments apps]}
# The guide names this user, but not its rules. These are assumed from its purpose.
- {binding: "eks:certificate-controller", users: ["eks:certificate-controller"], rules: [approve signers certificates.k8s.io]}
