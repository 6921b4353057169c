{{/* Rejects values that the schema allows, but that would not work or would have no effect. */}}
{{- define "millstream.check" -}}
{{- $v := .Values -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" (include "millstream.name" .)) -}}
  {{- fail "the release's name is not up to 40 lowercase letters, digits and hyphens, starting with a letter: set the value name" -}}
{{- end -}}
{{- if eq (int $v.nodes) 2 -}}
  {{- fail "nodes: 2 is no safer than 1, since both have to be up: use 1, or 3 and more" -}}
{{- end -}}
{{- if regexMatch ":[^/]*$" $v.image.repository -}}
  {{- fail (printf "image.repository %s ends with a tag: move that to image.tag" $v.image.repository) -}}
{{- end -}}
{{- if and $v.serviceAccount.annotations (not $v.serviceAccount.create) -}}
  {{- fail "serviceAccount.annotations needs serviceAccount.create: annotate an account of your own with kubectl" -}}
{{- end -}}
{{- if lt (include "millstream.mebibytes" $v.storage.size | atoi) 1024 -}}
  {{- fail "storage.size is less than the 1024Mi that a node needs" -}}
{{- end -}}
{{- range $key, $_ := include "millstream.selector" . | fromYaml -}}
  {{- if hasKey ($v.podLabels | default dict) $key }}{{ fail (printf "podLabels: the chart sets %s" $key) }}{{ end -}}
{{- end -}}
{{- include "millstream.checkResources" . -}}
{{- include "millstream.checkVolumes" . -}}
{{- include "millstream.checkSecurity" . -}}
{{- include "millstream.checkSchedule" . -}}
{{- include "millstream.checkStores" . -}}
{{- include "millstream.checkRestore" . -}}
{{- include "millstream.checkUpgrade" . -}}
{{- end }}

{{- define "millstream.checkResources" -}}
{{- $limits := .Values.resources.limits -}}
{{- if lt (include "millstream.mebibytes" $limits.memory | atoi) 512 -}}
  {{- fail "resources.limits.memory is less than the 512Mi that a node needs" -}}
{{- end -}}
{{- range $name, $request := .Values.resources.requests -}}
  {{- if hasKey $limits $name -}}
    {{- $limit := get $limits $name -}}
    {{- if gt (include "millstream.quantity" $request | float64) (include "millstream.quantity" $limit | float64) -}}
      {{- $why := printf "resources.requests.%s (%v) is above resources.limits.%s (%v)" $name $request $name $limit -}}
      {{- fail (printf "%s: raise the limit, or lower the request" $why) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "millstream.checkVolumes" -}}
{{- $volumes := concat (list "data" "tmp") (include "millstream.secrets" . | fromYaml | keys) -}}
{{- range .Values.volumes -}}
  {{- if has .name $volumes }}{{ fail (printf "volumes: the pod has a volume %s already: choose another name" .name) }}{{ end -}}
  {{- $volumes = append $volumes .name -}}
{{- end -}}
{{- $paths := list -}}
{{- range (include "millstream.container" . | fromYaml).volumeMounts -}}
  {{- if not (has .name $volumes) }}{{ fail (printf "volumeMounts: the pod has no volume %s: add it to volumes" .name) }}{{ end -}}
  {{- $path := clean .mountPath -}}
  {{- if has $path $paths }}{{ fail (printf "volumeMounts: the pod has a mount at %s already: choose another path" $path) }}{{ end -}}
  {{- $paths = append $paths $path -}}
{{- end -}}
{{- end }}

{{- define "millstream.checkSecurity" -}}
{{- $v := .Values -}}
{{- $monitor := $v.monitoring.serviceMonitor -}}
{{- if not $v.security.enabled -}}
  {{- if $v.external.domain -}}
    {{- fail "external.domain opens Kafka beyond the network of the pods, so it needs security.enabled" -}}
  {{- end -}}
  {{- if or $v.security.certificateSecret $v.security.issuer.name $v.security.adminSecret $v.security.clientCASecret -}}
    {{- fail "security names a Secret or an issuer, but the listeners would be open: set security.enabled" -}}
  {{- end -}}
{{- else if and $monitor.enabled (not $monitor.credentialsSecret) -}}
  {{- fail "with security.enabled, metrics need authentication: set monitoring.serviceMonitor.credentialsSecret" -}}
{{- end -}}
{{- /* A second release with the same values, such as a restore, would have its certificate written over that of the first. */ -}}
{{- if and $v.security.certificateSecret $v.security.issuer.name -}}
  {{- fail "security.certificateSecret and security.issuer exclude each other: an issuer writes the Secret NAME-tls" -}}
{{- end -}}
{{- end }}

{{/* A node exits at these faults. The schedule may come from the values backup, settings or env, so this looks at the variables. */}}
{{- define "millstream.checkSchedule" -}}
{{- $interval := include "millstream.nonzero" (list . "BACKUP_INTERVAL") -}}
{{- $prunes := or (include "millstream.nonzero" (list . "BACKUP_KEEP")) (include "millstream.nonzero" (list . "BACKUP_KEEP_FOR")) -}}
{{- if and (or $interval $prunes) (not .Values.backup.url) -}}
  {{- fail "backup has a schedule, but no location: set backup.url" -}}
{{- else if and $prunes (not $interval) -}}
  {{- fail "backup.keep and backup.keepFor apply after scheduled backups: set backup.interval, or remove them" -}}
{{- end -}}
{{- end }}

{{- define "millstream.checkStores" -}}
{{- $v := .Values -}}
{{- if and $v.s3.role $v.s3.credentialsSecret -}}
  {{- fail "s3.role and s3.credentialsSecret exclude each other" -}}
{{- end -}}
{{- range $key := list "objectStore" "backup" "restore" -}}
  {{- $folder := (get $v $key).url | default "" | trimPrefix "file://" -}}
  {{- if and (hasPrefix "/" $folder) (not (include "millstream.lastingFolder" (list $ $folder))) -}}
    {{- fail (printf "%s.url is on no volume that outlasts a pod and its data: mount a shared one with volumeMounts, or use s3://" $key) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
Not empty if the innermost mount around a folder is one of the value volumes, and lasts. Elsewhere a folder is read-only, or ends with its
pod, or is on the volume whose loss a backup should outlast. It takes a list: the root and the folder.
*/}}
{{- define "millstream.lastingFolder" -}}
{{- $root := index . 0 -}}
{{- $folder := printf "%s/" (clean (index . 1)) -}}
{{- $innermost := "" -}}
{{- $volume := "" -}}
{{- range (include "millstream.container" $root | fromYaml).volumeMounts -}}
  {{- $path := printf "%s/" (clean .mountPath) -}}
  {{- if and (hasPrefix $path $folder) (gt (len $path) (len $innermost)) }}{{ $innermost = $path }}{{ $volume = .name }}{{ end -}}
{{- end -}}
{{- $dataClaim := printf "^data-%s-[0-9]+$" (include "millstream.name" $root) -}}
{{- range $root.Values.volumes -}}
  {{- /* A volume without a source is an emptyDir. */ -}}
  {{- $source := omit . "name" "emptyDir" "ephemeral" "configMap" "secret" "projected" "downwardAPI" -}}
  {{- $ofNode := regexMatch $dataClaim (dig "persistentVolumeClaim" "claimName" "" .) -}}
  {{- if and (eq .name $volume) $source (not $ofNode) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/*
A restore leaves an existing cluster as it is, so asking for one there must fail. This says so before anything changes, as far as it can
be looked up. In all other cases the init container fails, which knows where the data of its volume came from.
*/}}
{{- define "millstream.checkRestore" -}}
{{- $r := .Values.restore -}}
{{- $name := include "millstream.name" . -}}
{{- $set := and $r.url (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- if not $r.url -}}
  {{- if or $r.id $r.exclude $r.allowPartial $r.local $r.noExpiry }}{{ fail "restore has options, but no restore.url" }}{{ end -}}
{{- else if include "millstream.earlyImage" . -}}
  {{- fail "restore.url needs an image after 0.3.0" -}}
{{- else if not .Values.backup.url -}}
  {{- fail "restore.url needs backup.url: the restore is recorded there, so that the loss of all volumes does not repeat it" -}}
{{- else if $set -}}
  {{- $before := "" -}}
  {{- range $set.spec.template.spec.initContainers }}{{ if eq .name "restore" }}{{ $before = toJson .args }}{{ end }}{{ end -}}
  {{- /* Other options may follow a restore that has failed. */ -}}
  {{- if or (not $before) (and $set.status.readyReplicas (ne $before (include "millstream.restoreArgs" .))) -}}
    {{- $why := printf "restore: the cluster %s exists, so nothing would be restored" $name -}}
    {{- fail (printf "%s: remove the values under restore to keep its data, or install a new release" $why) -}}
  {{- end -}}
{{- else -}}
  {{- range $i := until (int .Values.nodes) -}}
    {{- $claim := printf "data-%s-%d" $name $i -}}
    {{- /* A StatefulSet labels its claims. One without the label was made by hand, to give the first pod more room. */ -}}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim | dig "metadata" "labels" "app.kubernetes.io/instance" "" -}}
      {{- fail (printf "restore: the volume claim %s is left from an earlier cluster, which would start instead: use another name" $claim) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
With podManagementPolicy Parallel, a rolling update begins at the last pod and waits only for those behind the one that it replaces. So it
stops a second node if any pod but the last is down. A cluster without a ready pod has nothing to lose, and pods that go do not count.
*/}}
{{- define "millstream.checkUpgrade" -}}
{{- $name := include "millstream.name" . -}}
{{- $set := and (not .Values.upgrade.allowUnready) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- if and $set $set.status.readyReplicas -}}
  {{- range $i := until (int (max 0 (sub (min $set.spec.replicas $.Values.nodes) 1))) -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) -}}
    {{- $ready := false -}}
    {{- range dig "status" "conditions" list $pod }}{{ if eq .type "Ready" }}{{ $ready = eq .status "True" }}{{ end }}{{ end -}}
    {{- if or (not $ready) (dig "metadata" "deletionTimestamp" "" $pod) -}}
      {{- $why := printf "the pod %s-%d is not ready, and an upgrade would stop another, which may cost the quorum" $name $i -}}
      {{- fail (printf "%s: wait for it, or if this upgrade is the repair, add --set upgrade.allowUnready=true" $why) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
