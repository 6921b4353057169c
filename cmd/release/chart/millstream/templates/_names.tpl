{{/*
Names, labels and addresses. They are those of `millstream gen k8s`, so that a release can take over its volumes.

In all templates, a value passes through toJson or toYaml unless the schema limits it to the characters of a name.
*/}}

{{- define "millstream.name" -}}
{{ .Values.name | default .Release.Name }}
{{- end }}

{{- define "millstream.selector" -}}
app.kubernetes.io/name: millstream
app.kubernetes.io/instance: {{ include "millstream.name" . | quote }}
{{- end }}

{{/* The metadata of an object. It takes a list: the root, what follows the cluster's name, and optionally more labels. */}}
{{- define "millstream.metadata" -}}
{{- $root := index . 0 -}}
{{- $labels := include "millstream.selector" $root | fromYaml -}}
{{- $_ := set $labels "app.kubernetes.io/managed-by" $root.Release.Service -}}
{{- range slice . 2 }}{{ $labels = merge $labels (. | default dict) }}{{ end -}}
name: "{{ include "millstream.name" $root }}{{ index . 1 }}"
namespace: {{ toJson $root.Release.Namespace }}
labels: {{ toJson $labels }}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "millstream.domain" -}}
{{ include "millstream.name" . }}-members.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The addresses of the first pods, with commas. It takes a list: the root, how many pods, and the port. */}}
{{- define "millstream.addresses" -}}
{{- $root := index . 0 -}}
{{- range $i := until (int (index . 1)) -}}
{{ if $i }},{{ end }}{{ include "millstream.name" $root }}-{{ $i }}.{{ include "millstream.domain" $root }}:{{ index $ 2 }}
{{- end -}}
{{- end }}

{{/* The names of the clients' service, with commas. */}}
{{- define "millstream.serviceHosts" -}}
{{- $name := include "millstream.name" . -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
{{ $name }},{{ $qualified }},{{ $qualified }}.svc,{{ $qualified }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The names that the nodes' certificate must have, with commas. The wildcards cover pods that are added later. */}}
{{- define "millstream.certificateHosts" -}}
{{- $domain := include "millstream.domain" . -}}
{{ include "millstream.serviceHosts" . }},*.{{ $domain }},*.{{ $domain }}.{{ .Values.clusterDomain }}
{{- with .Values.external.domain }},*.{{ . }}{{ end -}}
{{- end }}

{{- define "millstream.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end }}

{{/* Not empty for an image of 0.3.0 or earlier, which lacks the commands of the hook and of the init containers. */}}
{{- define "millstream.earlyImage" -}}
{{ if regexMatch `^v?0\.[0-3]\.` (.Values.image.tag | default "") }}true{{ end }}
{{- end }}

{{- define "millstream.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary (include "millstream.name" .) "default" .Values.serviceAccount.create) }}
{{- end }}

{{- define "millstream.linkSecret" -}}
{{ .Values.linkSecret | default (printf "%s-link" (include "millstream.name" .)) }}
{{- end }}

{{- define "millstream.adminSecret" -}}
{{ .Values.security.adminSecret | default (printf "%s-admin" (include "millstream.name" .)) }}
{{- end }}

{{- define "millstream.certificateSecret" -}}
{{ .Values.security.certificateSecret | default (printf "%s-tls" (include "millstream.name" .)) }}
{{- end }}

{{/* A size of the schema in MiB. */}}
{{- define "millstream.mebibytes" -}}
{{ mul (regexFind "^[0-9]+" . | atoi) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (regexFind "[MGT]i$" .)) }}
{{- end }}

{{/* A quantity of Kubernetes, such as 500m, 1.5Gi or 2e9, in whole thousandths, which is the precision that Kubernetes keeps. */}}
{{- define "millstream.quantity" -}}
{{- $factors := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
      "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- $number := regexFind `^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?` (toString .) -}}
{{- $factor := get $factors (trimPrefix $number (toString .)) -}}
{{- if not (and $number $factor) }}{{ fail (printf "resources: %v is no quantity, such as 500m or 4Gi" .) }}{{ end -}}
{{ mulf $number $factor 1000 | ceil }}
{{- end }}

{{/* Text for a container's variable or argument, in which Kubernetes would replace $(NAME) and $$. */}}
{{- define "millstream.literal" -}}
{{ if kindIs "string" . }}{{ replace "$" "$$" . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}
