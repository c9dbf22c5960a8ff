# fluxcd/flux2: manifests/rbac/reconciler.yaml, manifests/rbac/controller.yaml
- {binding: cluster-reconciler, accounts: [flux-system/kustomize-controller, flux-system/helm-controller], role: cluster-admin}
- binding: crd-controller
  accounts:
  - flux-system/kustomize-controller
  - flux-system/helm-controller
  - flux-system/source-controller
  - flux-system/notification-controller
  - flux-system/image-reflector-controller
  - flux-system/image-automation-controller
  rules: [create serviceaccounts/token, "create,update,patch,delete configmaps", "create,update,patch,delete leases coordination.k8s.io"]
