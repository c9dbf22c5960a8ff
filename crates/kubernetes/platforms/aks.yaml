# MicrosoftDocs/azure-aks-docs: articles/aks/support-policies.md, which describes the role of aks-support without its rules. These are assumed.
- {binding: aks-service-rolebinding, users: [aks-support], rules: ["get,list,watch * *", create pods/exec]}
# AKS publishes no manifests, so these are taken from published listings of its clusters. The group is the ID of the customer's administrators in Entra.
- {binding: aks-cluster-admin-binding, users: [clusterAdmin, clusterUser], role: cluster-admin}
- {binding: aks-cluster-admin-binding-aad, groups: [00000000-0000-4000-8000-00000000000a], role: cluster-admin}
