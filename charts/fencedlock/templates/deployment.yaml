apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "fencedlock.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "fencedlock.labels" . | nindent 4 }}
  annotations:
    {{- $policies := list }}
    {{- range $template := list "admission" "deletion-warnings" "discovery" "downgrade-warning" "election-warning" "guard" "protection" "writers" }}
    {{- $manifests := include (printf "%s/%s.yaml" $.Template.BasePath $template) $ }}
    {{- range regexFindAll `(?m)^kind: Validating\w+\nmetadata:\n  name: \S+` $manifests -1 }}
    {{- $policies = append $policies (trimPrefix "kind: " . | replace "\nmetadata:\n  name: " "/" | replace `"` "") }}
    {{- end }}
    {{- end }}
    # `fencedlock check` verifies that these exist.
    fencedlock.dev/admission-policies: {{ join "," $policies | quote }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "fencedlock.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "fencedlock.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "fencedlock.serviceAccountName" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        {{- include "fencedlock.podSecurityContext" . | nindent 8 }}
      # A pass under way is finished within its 30 s, or given up: the next replica does it again.
      terminationGracePeriodSeconds: 40
      {{- if gt (int .Values.replicas) 1 }}
      topologySpreadConstraints:
      {{- range tuple "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
      - maxSkew: 1
        topologyKey: {{ . }}
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            {{- include "fencedlock.selector" $ | nindent 12 }}
      {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
      - name: operator
        image: {{ include "fencedlock.image" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [operator]
        env:
        - name: FENCEDLOCK_NAMESPACES
          value: {{ join "," .Values.namespaces | quote }}
        - name: FENCEDLOCK_CONCURRENCY
          value: {{ .Values.concurrency | int | quote }}
        - name: FENCEDLOCK_BACKEND_TIMEOUT
          value: {{ .Values.backendTimeoutSeconds | int | quote }}
        - name: FENCEDLOCK_LISTEN
          value: "[::]:{{ .Values.metrics.port | int }}"
        - name: FENCEDLOCK_MAX_LOCK_SERIES
          value: {{ hasKey .Values.metrics "maxLockSeries" | ternary .Values.metrics.maxLockSeries 1000 | int | quote }}
        - name: FENCEDLOCK_LOCK_LABELS
          value: {{ include "fencedlock.lockLabels" . | quote }}
        - name: FENCEDLOCK_DISCOVER
          value: {{ include "fencedlock.discover" . | quote }}
        - name: FENCEDLOCK_ELECTION_NAMESPACE
          value: {{ .Release.Namespace }}
        - name: FENCEDLOCK_ELECTION_LEASE
          value: {{ include "fencedlock.name" . }}-operator
        - name: FENCEDLOCK_DEPLOYMENT
          value: {{ .Release.Namespace }}/{{ include "fencedlock.name" . }}
        - name: FENCEDLOCK_LOG_FORMAT
          value: {{ .Values.log.format }}
        - name: RUST_LOG
          value: {{ .Values.log.filter | quote }}
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        ports:
        - name: http
          containerPort: {{ .Values.metrics.port }}
        # Dead watches fail it, and nothing else: a restart does not help when the API server is away.
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 20
          timeoutSeconds: 5
          failureThreshold: 3
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          {{- toYaml .Values.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
