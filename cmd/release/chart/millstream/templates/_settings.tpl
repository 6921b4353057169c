{{/*
A node gets all its settings as variables, so that the init containers and the commands of kubectl exec have them too.

The templates below fill a dict, .to, from the name of a variable to its value. The chart's own come first. The values settings and env
add to them, and fail rather than replace one.
*/}}
{{- define "millstream.env" -}}
{{- $variables := dict -}}
{{- include "millstream.listenerVariables" (dict "root" . "to" $variables) -}}
{{- include "millstream.securityVariables" (dict "root" . "to" $variables) -}}
{{- include "millstream.storeVariables" (dict "root" . "to" $variables) -}}
{{- include "millstream.settingVariables" (dict "settings" .Values.settings "above" "" "to" $variables) -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: MILLSTREAM_RACK
  {{- if eq .Values.rack "machine" }}
  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
  {{- else }}
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  {{- end }}
{{- range $name, $value := $variables }}
- {name: {{ $name }}, value: {{ toJson $value }}}
{{- end }}
{{- with .Values.s3.credentialsSecret }}
{{- range $key := list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- name: {{ $key }}
  valueFrom: {secretKeyRef: {name: {{ toJson $.Values.s3.credentialsSecret }}, key: {{ $key }}}}
{{- end }}
{{- end }}
{{- range .Values.env }}
{{- include "millstream.checkVariable" (dict "what" (print "env: " .name) "variable" .name "text" .value "to" $variables) }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/*
Not empty if a node gets a number or a duration other than zero for a setting. A valueFrom counts as one. It takes a list: the root, and
the variable's name after MILLSTREAM_.
*/}}
{{- define "millstream.nonzero" -}}
{{- range include "millstream.env" (index . 0) | fromYamlArray -}}
  {{- if and (eq .name (print "MILLSTREAM_" (index $ 1))) (or .valueFrom (regexMatch "[1-9]" (toString .value))) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/*
Fails unless the values settings and env may add .variable with .text, which is empty for a valueFrom. It compares variables, since a key
has several spellings. The locations are reserved even while they are empty, since only their own values are checked.
*/}}
{{- define "millstream.checkVariable" -}}
{{- $setting := and (hasPrefix "MILLSTREAM_" .variable) (trimPrefix "MILLSTREAM_" .variable) | default "" -}}
{{- $valueOf := dict "BACKUP_URL" "backup.url" "OBJECT_STORE_URL" "objectStore.url" "LINK_SECRET" "linkSecret" "RACK" "rack"
      "HTTP_HOSTS" "httpHosts" "POSTGRES_LISTEN" "postgres.enabled" -}}
{{- if hasKey $valueOf $setting -}}
  {{- fail (printf "%s belongs to the chart: use its value %s" .what (get $valueOf $setting)) -}}
{{- else if eq .variable "GOMEMLIMIT" -}}
  {{- fail (printf "%s belongs to the chart, which sets it to three quarters of resources.limits.memory" .what) -}}
{{- else if or (hasKey .to .variable) (eq .variable "POD_NAME") (has $setting (list "LISTEN" "SECURE" "SECURE_DIR")) -}}
  {{- fail (printf "%s is set already, by another value or by the chart, which fixes addresses and paths: remove it" .what) -}}
{{- else if or (has $setting (list "SECURITY_ADMIN" "S3_SECRET_ACCESS_KEY")) (eq .variable "AWS_SECRET_ACCESS_KEY") -}}
  {{- if and .text (not (hasPrefix "file:" (toString .text))) -}}
    {{- fail (printf "%s could be read by whoever sees the pod: use security.adminSecret or s3.credentialsSecret" .what) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "millstream.listenerVariables" -}}
{{- $v := .root.Values -}}
{{- $pod := printf "$(POD_NAME).%s" (include "millstream.domain" .root) -}}
{{- $_ := set .to "MILLSTREAM_DATA" "/var/lib/millstream" -}}
{{- $_ = set .to "GOMEMLIMIT" (printf "%dMiB" (div (mul (include "millstream.mebibytes" $v.resources.limits.memory) 3) 4)) -}}
{{- range $listener, $port := dict "KAFKA" 9092 "GRPC" 7070 "NATS" 4222 "LINK" 7080 -}}
  {{- $_ = set $.to (printf "MILLSTREAM_%s_LISTEN" $listener) (printf "0.0.0.0:%d" $port) -}}
  {{- $_ = set $.to (printf "MILLSTREAM_%s_ADVERTISE" $listener) (printf "%s:%d" $pod $port) -}}
{{- end -}}
{{- $_ = set .to "MILLSTREAM_POSTGRES_LISTEN" (ternary "0.0.0.0:5432" "" $v.postgres.enabled) -}}
{{- /* Commands connect to these two, by a name that the certificate has. The node's own HTTP address is an argument, which overrides. */ -}}
{{- $_ = set .to "MILLSTREAM_ADDR" (printf "%s:7070" $pod) -}}
{{- $_ = set .to "MILLSTREAM_HTTP_LISTEN" (printf "%s:8080" $pod) -}}
{{- /* With any name allowed, a web page could reach the node through a forwarded port. */ -}}
{{- $hosts := list (include "millstream.serviceHosts" .root) $pod (printf "%s.%s" $pod $v.clusterDomain) -}}
{{- $_ = set .to "MILLSTREAM_HTTP_HOSTS" (concat $hosts ($v.httpHosts | default list) | join ",") -}}
{{- /* Further pods join the first three, so a cluster grows without a restart. A single node would wait for the others. */ -}}
{{- $_ = set .to "MILLSTREAM_JOIN" (include "millstream.addresses" (list .root (ternary 3 0 (ge (int $v.nodes) 3)) 7080)) -}}
{{- with $v.external.domain -}}
  {{- $_ = set $.to "MILLSTREAM_KAFKA_LISTENERS" "external=0.0.0.0:9094" -}}
  {{- $_ = set $.to "MILLSTREAM_KAFKA_ADVERTISED_LISTENERS" (printf "external=$(POD_NAME).%s:9094" .) -}}
{{- end -}}
{{- end }}

{{- define "millstream.securityVariables" -}}
{{- $security := .root.Values.security -}}
{{- $linkFile := include "millstream.linkFile" (list .root "$(POD_NAME)") -}}
{{- $_ := set .to "MILLSTREAM_LINK_SECRET_FILE" (print "/etc/millstream/link/" $linkFile) -}}
{{- $_ = set .to "MILLSTREAM_INSECURE" (toJson (not $security.enabled)) -}}
{{- if $security.enabled -}}
  {{- $_ = set .to "MILLSTREAM_TLS_CERT" "/etc/millstream/tls/tls.crt" -}}
  {{- $_ = set .to "MILLSTREAM_TLS_KEY" "/etc/millstream/tls/tls.key" -}}
  {{- $_ = set .to "MILLSTREAM_SECURITY_ADMIN" "file:/etc/millstream/admin/admin.password" -}}
  {{- $_ = merge .to (include "millstream.clientVariables" . | fromYaml) -}}
{{- end -}}
{{- if $security.clientCASecret -}}
  {{- $_ = set .to "MILLSTREAM_TLS_CLIENT_CA" "/etc/millstream/client-ca/ca.crt" -}}
{{- end -}}
{{- end }}

{{/* How commands authenticate: those of kubectl exec, and that of the hook. */}}
{{- define "millstream.clientVariables" -}}
MILLSTREAM_TLS_CA: /etc/millstream/tls/ca.crt
MILLSTREAM_USER: admin
MILLSTREAM_PASSWORD_FILE: /etc/millstream/admin/admin.password
{{- end }}

{{- define "millstream.storeVariables" -}}
{{- $v := .root.Values -}}
{{- range $name, $value := dict
      "OBJECT_STORE_URL" $v.objectStore.url
      "OBJECT_STORE_KEY_FILE" (and $v.objectStore.keySecret "/etc/millstream/object-keys/object.keys")
      "S3_ENDPOINT" $v.s3.endpoint "S3_REGION" $v.s3.region "S3_ROLE" $v.s3.role
      "BACKUP_URL" $v.backup.url "BACKUP_INTERVAL" $v.backup.interval "BACKUP_KEEP" $v.backup.keep "BACKUP_KEEP_FOR" $v.backup.keepFor -}}
  {{- if $value }}{{ $_ := set $.to (printf "MILLSTREAM_%s" $name) (include "millstream.literal" $value) }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Adds .settings, which may be nested. .above is the part of the key before them. */}}
{{- define "millstream.settingVariables" -}}
{{- range $name, $value := .settings -}}
  {{- $key := print $.above $name -}}
  {{- $variable := printf "MILLSTREAM_%s" ($key | replace "." "_" | upper) -}}
  {{- if has $name (list "true" "false") -}}
    {{- fail (printf "settings: %s is no setting: YAML reads a key such as off as a boolean, so write \"off\" in quotes" $key) -}}
  {{- else if kindIs "map" $value -}}
    {{- include "millstream.settingVariables" (dict "settings" $value "above" (print $key ".") "to" $.to) -}}
  {{- else -}}
    {{- include "millstream.checkVariable" (dict "what" (print "settings: " $key) "variable" $variable "text" $value "to" $.to) -}}
    {{- $_ := set $.to $variable (include "millstream.literal" $value) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The arguments of the init container that restores, as JSON. */}}
{{- define "millstream.restoreArgs" -}}
{{- $r := .Values.restore -}}
{{- $args := list "backup" "restore" (include "millstream.literal" $r.url) "--data=/var/lib/millstream" "--if-new" -}}
{{- with $r.id }}{{ $args = append $args (print "--id=" (include "millstream.literal" .)) }}{{ end -}}
{{- range $r.exclude }}{{ $args = append $args (print "--exclude=" (include "millstream.literal" .)) }}{{ end -}}
{{- range $option, $given := dict "--allow-partial" $r.allowPartial "--local" $r.local "--no-expiry" $r.noExpiry -}}
  {{- if $given }}{{ $args = append $args $option }}{{ end -}}
{{- end -}}
{{ toJson $args }}
{{- end }}
