apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "millstream.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "millstream.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
# Allows pods of this namespace, and of namespaces with the label below, such as that of Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "millstream.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "millstream.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {"{{ include "millstream.name" . }}-client": "true"}
        {{- range .Values.networkPolicy.from }}
        - {{ toJson . }}
        {{- end }}
    {{- if .Values.external.domain }}
    - ports: [{port: external}]
    {{- end }}
{{- end }}
