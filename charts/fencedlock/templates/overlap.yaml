{{- /*
Refuses to serve a namespace that another operator serves, because the two would overwrite each other's statuses. An upgrade that keeps
`namespaces` always passes. Without the values that need cluster-wide permissions, the installer may be unable to list Deployments.
*/}}
{{- if or (not .Values.namespaces) .Values.admission.enabled .Values.guard.enabled }}
{{- $own := printf "%s/%s" .Release.Namespace (include "fencedlock.name" .) }}
{{- $served := dict }}
{{- range $deployment := (lookup "apps/v1" "Deployment" "" "").items }}
{{- $name := printf "%s/%s" .metadata.namespace .metadata.name }}
{{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "fencedlock") (or .spec.replicas (eq $name $own)) }}
{{- range .spec.template.spec.containers }}
{{- range .env }}
{{- if eq .name "FENCEDLOCK_NAMESPACES" }}
{{- $_ := set $served $name (.value | default "") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if not (and (hasKey $served $own) (eq (get $served $own) (join "," .Values.namespaces))) }}
{{- range $name, $namespaces := omit $served $own }}
{{- $overlaps := or (not $namespaces) (not $.Values.namespaces) }}
{{- range $.Values.namespaces }}
{{- $overlaps = or $overlaps (has . (splitList "," $namespaces)) }}
{{- end }}
{{- if $overlaps }}
{{- fail (printf "namespaces: the operator in Deployment %s already serves %s: list each namespace in only one release, or scale that Deployment to 0 first, and later uninstall it with --no-hooks" $name ($namespaces | default "all namespaces")) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
