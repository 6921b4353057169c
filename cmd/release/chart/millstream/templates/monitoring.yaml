{{- $name := include "millstream.name" . -}}
{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
# It selects the headless service, which also lists the pods that are not ready.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "millstream.metadata" (list $ "" $.Values.monitoring.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "millstream.selector" $ | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .interval }}
      relabelings:
        # The alerts need one job for each cluster, with "millstream" in its name.
        - {action: replace, targetLabel: job, replacement: "millstream/{{ $.Release.Namespace }}/{{ $name }}"}
        # A pod keeps its name when it restarts, but not its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if $.Values.security.enabled }}
      scheme: https
      tlsConfig:
        serverName: "{{ $name }}.{{ $.Release.Namespace }}.svc"
        ca:
          secret: {name: {{ include "millstream.certificateSecret" $ | toJson }}, key: ca.crt}
      {{- end }}
      {{- with .credentialsSecret }}
      basicAuth:
        username: {name: {{ toJson . }}, key: username}
        password: {name: {{ toJson . }}, key: password}
      {{- end }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "millstream.metadata" (list . "" .Values.monitoring.labels) | nindent 2 }}
spec:
  {{- .Files.Get "files/rules.yaml" | nindent 2 }}
{{- end }}
