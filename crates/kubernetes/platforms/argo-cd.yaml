# argoproj/argo-cd, in manifests/cluster-rbac: application-controller/argocd-application-controller-clusterrole.yaml,
# server/argocd-server-clusterrole.yaml, applicationset-controller/argocd-applicationset-controller-clusterrole.yaml
- {binding: argocd-application-controller, accounts: [argocd/argocd-application-controller], rules: ["* * *"]}
- {binding: argocd-server, accounts: [argocd/argocd-server], rules: ["delete,get,patch * *", create pods/attach, create jobs batch]}
- binding: argocd-applicationset-controller
  accounts: [argocd/argocd-applicationset-controller]
  rules: ["create,update,patch,delete configmaps", "get,list,watch secrets", "create,update,patch,delete leases coordination.k8s.io"]
# manifests/base/redis/argocd-redis-role.yaml
- {binding: argocd-redis, namespace: argocd, accounts: [argocd/argocd-redis], rules: [create secrets]}
