{{- if and .Values.guard.enabled .Values.guard.install }}
{{- $operators := prepend .Values.guard.operators (printf "system:serviceaccount:%s:%s" .Release.Namespace (include "fencedlock.serviceAccountName" .)) | uniq }}
{{- $list := printf "['%s']" (join "', '" $operators) }}
{{- /* Substituted last and as a JSON string, so that names and reasons stay text. */}}
{{- $exempt := .Values.guard.exemptSubjects | default list | toJson | quote }}
{{ .Files.Get "files/guard.yaml" | include "fencedlock.expand" | replace "[OPERATORS]" $list | replace `exempt-subjects: "[]"` (print "exempt-subjects: " $exempt) }}
{{- if .Values.guard.named }}
---
{{ .Files.Get "files/named.yaml" | include "fencedlock.expand" | replace "[OPERATORS]" $list }}
{{- end }}
{{- /* By the version: `helm template` knows no cluster, and so no kinds. */}}
{{- if include "fencedlock.isEnabled" (list .Values.guard.carry (semverCompare ">=1.36.0-0" .Capabilities.KubeVersion.Version)) }}
---
{{ .Files.Get "files/carry.yaml" | replace "[OPERATORS]" $list }}
{{- end }}
{{- else if .Values.guard.exemptSubjects }}
{{- fail "guard.exemptSubjects is stored on the guard's policy: set it in the release that has guard.enabled and guard.install" }}
{{- end }}
