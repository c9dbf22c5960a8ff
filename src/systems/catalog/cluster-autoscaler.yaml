name: Cluster Autoscaler
page: https://github.com/kubernetes/autoscaler/blob/cluster-autoscaler-1.36.1/cluster-autoscaler/main.go
version: "1.36"
locks:
- when: [{image: cluster-autoscaler}]
  lock: Lease
  boundary: External
  name: cluster-autoscaler
  # --leader-elect-resource-namespace has no effect.
  namespace: ["{flag --namespace}", kube-system]
  identity: host name
  times: {lease: 15s, renew: 10s, retry: 2s}
controllers:
- name: Cluster Autoscaler
  images: [cluster-autoscaler]
  lease: cluster-autoscaler
  effects: resizes node groups through the cloud provider's API
  notes: [Only the provider for AWS was read.]
  read: https://github.com/kubernetes/autoscaler/blob/55c37cd5eb550756c5ccc5a89e9068d77797e575/cluster-autoscaler/cloudprovider/aws/aws_cloud_provider.go
charts:
  cluster-autoscaler: [{image: cluster-autoscaler}]
examples:
- finds: ["Deployment autoscaler: Lease ops/cluster-autoscaler"]
  manifest: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: autoscaler, namespace: ops}
    spec:
      template:
        spec:
          containers:
          - name: autoscaler
            image: registry.k8s.io/autoscaling/cluster-autoscaler:v1.33.0
            command: [./cluster-autoscaler, --namespace=ops]
- finds: []
  manifest: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: autoscaler, namespace: ops}
    spec:
      template:
        spec:
          containers:
          - name: autoscaler
            image: registry.k8s.io/autoscaling/cluster-autoscaler:v1.33.0
            command: [./cluster-autoscaler, --leader-elect=false]
