{{/* What the nodes' pods and that of the hook share. */}}
{{- define "millstream.pod" -}}
# The variables of service links would start with MILLSTREAM_, and a node rejects unknown ones.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "millstream.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/*
The Secrets that a node mounts, by the name of their volume and of their folder in /etc/millstream. A volume has only the listed keys, so
a CA's key in the same Secret reaches no pod. None is mounted by subPath, which would hide renewals from the node.
*/}}
{{- define "millstream.secrets" -}}
link:
  name: {{ include "millstream.linkSecret" . | toJson }}
  keys: [link.secret]
  file: {{ include "millstream.linkFile" (list . (print (include "millstream.name" .) "-0")) }}
{{- if .Values.security.enabled }}
tls: {name: {{ include "millstream.certificateSecret" . | toJson }}, keys: [tls.crt, tls.key, ca.crt]}
admin: {name: {{ include "millstream.adminSecret" . | toJson }}, keys: [admin.password]}
{{- end }}
{{- with .Values.security.clientCASecret }}
client-ca: {name: {{ toJson . }}, keys: [ca.crt]}
{{- end }}
{{- with .Values.objectStore.keySecret }}
object-keys: {name: {{ toJson . }}, keys: [object.keys]}
{{- end }}
{{- end }}

{{/*
The file in which a pod looks for the link secret. It takes a list: the root and the pod's name.

A single node has no addresses to join, so each pod that `kubectl scale` adds would found a cluster of its own behind the same service.
Only the first pod's file exists. The others fail before they write anything, and the name in their error is the remedy.
*/}}
{{- define "millstream.linkFile" -}}
{{ if eq (int (index . 0).Values.nodes) 1 }}{{ index . 1 }}.to-add-pods-raise-the-value-nodes{{ else }}link.secret{{ end }}
{{- end }}

{{/* The volumes for a dict like that of millstream.secrets. */}}
{{- define "millstream.secretVolumes" -}}
{{- range $volume, $secret := . }}
- name: {{ $volume }}
  secret:
    secretName: {{ toJson $secret.name }}
    defaultMode: 288 # 0440
    items:
      {{- range $secret.keys }}
      - {key: {{ . }}, path: {{ $secret.file | default . }}}
      {{- end }}
{{- end }}
{{- end }}

{{- define "millstream.secretMounts" -}}
{{- range $volume, $_ := . }}
- {name: {{ $volume }}, mountPath: /etc/millstream/{{ $volume }}, readOnly: true}
{{- end }}
{{- end }}

{{/* What a node's container and its init containers share. */}}
{{- define "millstream.container" -}}
image: {{ include "millstream.image" . | toJson }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
env:
  {{- include "millstream.env" . | nindent 2 }}
resources: {{ merge (deepCopy .Values.resources) (dict "requests" (pick .Values.resources.limits "memory")) | toJson }}
{{ include "millstream.containerSecurity" . }}
volumeMounts:
  - {name: data, mountPath: /var/lib/millstream}
  - {name: tmp, mountPath: /tmp}
  {{- include "millstream.secretMounts" (include "millstream.secrets" . | fromYaml) | trim | nindent 2 }}
  {{- range .Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
