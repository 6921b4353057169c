{{- /*
The Secrets that no value names are generated once; an upgrade looks them up. A tool that only renders the chart gets new values each
time. They are immutable, so that this fails instead of replacing them under a running cluster. They outlast the release, as volumes do.
*/ -}}
{{- $generated := dict -}}
{{- if not .Values.linkSecret }}{{ $_ := set $generated "-link" "link.secret" }}{{ end -}}
{{- if and .Values.security.enabled (not .Values.security.adminSecret) }}{{ $_ := set $generated "-admin" "admin.password" }}{{ end -}}
{{- range $suffix, $key := $generated }}
{{- $existing := lookup "v1" "Secret" $.Release.Namespace (print (include "millstream.name" $) $suffix) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "millstream.metadata" (list $ $suffix) | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data:
  {{ $key }}: {{ dig "data" $key (randAlphaNum 32 | b64enc) $existing | toJson }}
{{- end }}
