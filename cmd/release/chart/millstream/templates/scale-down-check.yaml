{{- /*
The hook fails while the cluster has a node outside of the pods that stay, and also if it cannot ask the cluster.

An upgrade that is known to delete no pod goes without it, so that one can repair a cluster that is down. A rollback runs the hook that
was rendered for its target, when the present number of pods was not known, so it always asks.
*/ -}}
{{- if .Values.scaleDownCheck -}}
{{- $name := include "millstream.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $deletesNone := and $set (le (int $set.spec.replicas) (int .Values.nodes)) -}}
{{- $secrets := pick (include "millstream.secrets" . | fromYaml) "tls" "admin" -}}
{{- with $secrets.tls }}{{ $_ := set . "keys" (list "ca.crt") }}{{ end -}}
{{- $image := include "millstream.image" . -}}
{{- if include "millstream.earlyImage" . }}{{ $image = printf "%s:%s" .Values.image.repository .Chart.AppVersion }}{{ end -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "millstream.metadata" (list . "-scale-down-check") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if not $deletesNone }}pre-upgrade,{{ end }}pre-rollback
    # A failed job stays, with the reason in its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      # The services and the disruption budget must not select this pod.
      {{- $labels := dict "app.kubernetes.io/name" "millstream-scale-down-check" "app.kubernetes.io/instance" $name }}
      labels: {{ merge $labels (.Values.podLabels | default dict) | toJson }}
      annotations: {{ .Values.podAnnotations | default dict | toJson }}
    spec:
      {{- include "millstream.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with pick (.Values.affinity | default dict) "nodeAffinity" }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: check
          image: {{ toJson $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - cluster
            - ok-to-shrink
            - --addr={{ include "millstream.addresses" (list . (min 3 (int .Values.nodes)) 7070) }}
            - --keep={{ include "millstream.addresses" (list . .Values.nodes 7080) }}
          resources:
            requests: {cpu: 50m, memory: 256Mi}
            limits: {memory: 256Mi}
          {{- include "millstream.containerSecurity" . | nindent 10 }}
      {{- if $secrets }}
          env:
            {{- range $variable, $value := include "millstream.clientVariables" . | fromYaml }}
            - {name: {{ $variable }}, value: {{ $value }}}
            {{- end }}
          volumeMounts:
            {{- include "millstream.secretMounts" $secrets | trim | nindent 12 }}
      volumes:
        {{- include "millstream.secretVolumes" $secrets | trim | nindent 8 }}
      {{- end }}
{{- end }}
