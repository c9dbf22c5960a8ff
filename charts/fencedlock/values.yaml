# The comment above each value is also its description in README.md. values.schema.json refuses a value that is not listed here.

# Namespaces to serve. If empty, all of them, with cluster-wide permissions. Otherwise the operator gets a Role in each of these, which
# must exist, and elsewhere only the permissions of `guard.enabled`. Include every lock's `podNamespace`: the operator reads pods only there.
namespaces: []

image:
  # The operator's image, without a tag.
  repository: fencedlock
  # If empty, the chart's `appVersion`. A published chart pins its own image by digest.
  tag: ""
  # A digest such as `sha256:…`, which takes precedence over the tag.
  digest: ""
  # `Always`, `IfNotPresent` or `Never`.
  pullPolicy: IfNotPresent
# Secrets for a private registry, each as `{name: NAME}`.
imagePullSecrets: []

# The replicas elect a leader, which reconciles while the others stand by with warm caches. Two give a faster failover, and enable the
# PodDisruptionBudget and the topology spread.
replicas: 2

# How many locks are reconciled at the same time, 1 to 1024.
concurrency: 16
# How many seconds a write boundary may take to answer, 1 to 300.
backendTimeoutSeconds: 10

log:
  # `text` or `json`.
  format: json
  # A level, or levels by module, in the syntax of `RUST_LOG`.
  filter: info,kube=warn

resources:
  requests:
    # The CPU request of each replica.
    cpu: 10m
    # The memory request of each replica.
    memory: 64Mi
  limits:
    # The memory limit of each replica. The manual's page on installation relates it to the number of locks.
    memory: 256Mi

# Runs the pods as user and group 65532: `auto`, `true` or `false`. `auto` omits both on OpenShift, which assigns its own; with
# `helm template`, set `false` there.
fixedUser: auto

# Additional annotations of the operator's pods.
podAnnotations: {}
# Additional labels of the operator's pods.
podLabels: {}
# The node selector of the operator's pods.
nodeSelector: {}
# The tolerations of the operator's pods.
tolerations: []
# The affinity of the operator's pods.
affinity: {}
# An existing PriorityClass, such as `system-cluster-critical`.
priorityClassName: ""

serviceAccount:
  # The name of the operator's ServiceAccount. If empty, the release's name.
  name: ""
  # The annotations of that ServiceAccount.
  annotations: {}

rbac:
  # Aggregates permissions for fencedlock's resources into the built-in roles view, edit and admin.
  aggregate: true
  # The ClusterRole with which a team lets the operator read named Secrets in its own namespace. Nothing is bound to it.
  secretRole: true
  # A ClusterRole for users who run `fencedlock audit --cluster`. Nothing is bound to it.
  auditRole: true
  # With `aggregate`, these groups may read the operator's heartbeat and no other Lease, so that `fencedlock status` tells them of an outage.
  # On GKE, the chart leaves out `system:authenticated`.
  heartbeatGroups: ["system:authenticated"]
  # Lets the operator read pods, which includes their environment. Set `false` if no lock has a Lease, as with `epochs: Database`. That
  # requires `guard.enabled: false`.
  readPods: true

# The guard of Kubernetes objects: two policies for the whole cluster, which apply to objects with the label fencedlock.dev/boundary.
guard:
  # The guard of Kubernetes objects, and the permissions to prove it: to read policies, RBAC, CRDs, namespaces, and the addresses of the API
  # servers, in the whole cluster, and to write a canary in the release's namespace.
  enabled: true
  # Installs the guard's policies, which exist once per cluster. A second release sets this to `false`, and is listed in `guard.operators`
  # of the first. Both must have the same version.
  install: true
  # Guards targets by their names too, before they exist and at their `/scale`, in namespaces with the label `fencedlock.dev/named`. The
  # policy has ConfigMaps as parameters, so every API server keeps all ConfigMaps of the cluster in memory. To test it, the operator may
  # create ConfigMaps of any name.
  named: false
  # The policy `fencedlock-carry`, for owners that write whole objects: `auto`, `true` or `false`. `auto` installs it if the Kubernetes
  # version known to Helm is 1.36 or later.
  carry: auto
  # User names of operators of other releases that may move fences as well.
  operators: []
  # Users and groups whose permissions could bypass the guard and that you trust, for every boundary in the cluster. The guard still
  # refuses their writes, and an entry never applies to a lock's own workers. An example entry:
  # `{user: "system:serviceaccount:cert-manager:cert-manager", reason: creates Secrets and solver pods in every namespace}`
  exemptSubjects: []
  # The ServiceAccounts that a WriteBoundary of type ServiceAccount may fence, each with its one lock, both as namespace/name. An entry
  # alone refuses nothing, and only one release per namespace may have any. Read the manual's page on controllers first: a fenced controller
  # depends on the operator at each failover. An example entry:
  # `{serviceAccount: cert-manager/cert-manager, lock: kube-system/cert-manager}`
  writers: []
  # Further entries of `guard.writers`, as a map from the account to its lock. Helm merges maps and replaces lists, so `fencedlock init`
  # writes this form. An empty lock removes an entry. An example entry: `cert-manager/cert-manager: kube-system/cert-manager`
  accounts: {}

crds:
  # Installs and upgrades the CustomResourceDefinitions with the release.
  enabled: true
  # Keeps the CRDs and their objects when the release is uninstalled.
  keep: true

metrics:
  # The port of `/metrics`, `/livez` and `/readyz`.
  port: 8080
  # The most series of one metric that name a lock; 0 names none. Further problems are counted, and alert without a name.
  maxLockSeries: 1000
  # The labels of a FencedLock that its series and alerts carry, for routing. `team` becomes `label_team`.
  lockLabels: [team]
  serviceMonitor:
    # A ServiceMonitor for the Prometheus operator. Enable this or the PodMonitor.
    enabled: false
    # Its scrape interval.
    interval: 30s
    # Its labels, by which Prometheus selects it.
    labels: {}
  podMonitor:
    # A PodMonitor for the Prometheus operator.
    enabled: false
    # Its scrape interval.
    interval: 30s
    # Its labels, by which Prometheus selects it.
    labels: {}
  prometheusRule:
    # A PrometheusRule with the alerts.
    enabled: false
    # Its labels, by which Prometheus selects it.
    labels: {}
    # The address of the folder in which the manual is published, such as `https://git.example/fencedlock/blob/main/docs`. If it is set,
    # each alert has a `runbook_url`.
    manualUrl: ""
  dashboard:
    # A ConfigMap with a Grafana dashboard.
    enabled: false
    labels:
      # The label by which Grafana's sidecar finds the ConfigMap. You can add others.
      grafana_dashboard: "1"

networkPolicy:
  # A NetworkPolicy for the operator's pods.
  enabled: true
  # Who may read the metrics: a list of NetworkPolicyPeers. They name locks of all namespaces. If empty, the pods of the release's
  # namespace, or with a ServiceMonitor or PodMonitor every pod. The kubelet's probes are always allowed.
  from: []

podDisruptionBudget:
  # A PodDisruptionBudget, if there are two or more replicas.
  enabled: true

discovery:
  # Lists each undeclared lock as a FencedLock with the verdict `Unclassified`. It needs `admission.enabled`. Without `rbac.readPods`, it lists only Leases.
  enabled: true

admission:
  # ValidatingAdmissionPolicies: a user who registers a WriteBoundary must be allowed to read its Secret and to change its targets, and
  # needs the verb `acceptrisk` to accept a risk or to weaken a critical lock. A lock's `podNamespace` needs `get` on its pods. They also warn at `kubectl apply`. Installing
  # them needs cluster-wide permissions.
  enabled: true
  # Deleting a critical lock or any WriteBoundary needs `acceptrisk`, unless its namespace is being deleted. Give the verb to what prunes them.
  # Without this value, only a deletion that can open an enforcing guard needs it.
  protectDeletions: false
  # Switching a boundary from mode Enforce to Observe needs `acceptrisk`. That switch ends a lock-out, so give the verb to whoever is on call.
  protectEnforce: false
  # A lock that is created as critical, or becomes so, must list a boundary.
  requireBoundary: false
  # The longest term of a new or changed risk acceptance, in days. 0 sets no limit.
  maxAcceptanceDays: 0
