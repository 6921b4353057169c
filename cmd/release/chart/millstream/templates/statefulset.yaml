{{- include "millstream.check" . -}}
{{- $selector := include "millstream.selector" . | fromYaml -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled -}}
{{- /* The way back to an image without the command needs no hold: the cluster has stored it. */ -}}
{{- $hold := and .Values.upgrade.hold (not (include "millstream.earlyImage" .)) -}}
{{- $affinity := .Values.affinity | default dict -}}
{{- $annotations := dict -}}
{{- if not .Values.monitoring.serviceMonitor.enabled -}}
  {{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/port" "8080" -}}
  {{- if .Values.security.enabled }}{{ $_ := set $annotations "prometheus.io/scheme" "https" }}{{ end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "millstream.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ int .Values.nodes }}
  serviceName: {{ include "millstream.name" . }}-members
  # No node becomes ready before the others have started.
  podManagementPolicy: Parallel
  # Time for clients to reconnect before a rolling update stops the next pod. Some versions of Kubernetes ignore it with Parallel.
  minReadySeconds: 10
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $selector (.Values.podLabels | default dict) | toJson }}
      annotations: {{ merge (dict) (.Values.podAnnotations | default dict) $annotations | toJson }}
    spec:
      {{- include "millstream.pod" . | nindent 6 }}
      serviceAccountName: {{ include "millstream.serviceAccount" . | toJson }}
      terminationGracePeriodSeconds: 60
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- $zones := dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" }}
        {{- range .Values.topologySpreadConstraints | default (list $zones) }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default (dict "matchLabels" $selector)) | toJson }}
        {{- end }}
      affinity:
        {{- with omit $affinity "podAntiAffinity" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if hasKey $affinity "podAntiAffinity" }}
        podAntiAffinity: {{ toJson $affinity.podAntiAffinity }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ toJson $selector }}
        {{- end }}
      {{- if or .Values.restore.url $hold }}
      initContainers:
        {{- if .Values.restore.url }}
        # The first pod restores, once the others have told it that they have no cluster. They wait here, and then join it.
        - name: restore
          args: {{ include "millstream.restoreArgs" . }}
          {{- include "millstream.container" . | nindent 10 }}
        {{- end }}
        {{- if $hold }}
        - name: hold-upgrade
          args: [cluster, upgrade, hold, --data=/var/lib/millstream, --if-older]
          {{- include "millstream.container" . | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: millstream
          args: [server, "--http-listen=0.0.0.0:8080"]
          {{- include "millstream.container" . | nindent 10 }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: grpc, containerPort: 7070}
            - {name: nats, containerPort: 4222}
            - {name: http, containerPort: 8080}
            - {name: link, containerPort: 7080}
            {{- if .Values.external.domain }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- if .Values.postgres.enabled }}
            - {name: postgres, containerPort: 5432}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          # This also passes while a node starts or waits for others. It fails after a disk error, or when the disk hangs.
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: tmp
          emptyDir: {}
        {{- include "millstream.secretVolumes" (include "millstream.secrets" . | fromYaml) | trim | nindent 8 }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
