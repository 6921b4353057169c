{{- if .Values.serviceAccount.create -}}
# The identity of the nodes for a cloud's object store. They make no request to Kubernetes, so it has no role.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata := include "millstream.metadata" (list . "") | fromYaml }}
  {{- set $metadata "name" (include "millstream.serviceAccount" .) | toYaml | nindent 2 }}
  annotations: {{ .Values.serviceAccount.annotations | default dict | toJson }}
automountServiceAccountToken: false
{{- end }}
