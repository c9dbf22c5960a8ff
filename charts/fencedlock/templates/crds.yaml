{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
---
{{- /* As text: a YAML round trip would turn the largest epoch into a floating-point number. */}}
{{- $annotations := ternary "metadata:\n  annotations:\n    helm.sh/resource-policy: keep\n    argocd.argoproj.io/sync-options: Delete=false\n    kustomize.toolkit.fluxcd.io/prune: disabled\n" "metadata:\n" $.Values.crds.keep }}
{{ $.Files.Get $path | replace "\nmetadata:\n" (printf "\n%s" $annotations) }}
{{- end }}
{{- end }}
