{{- if .Values.security.issuer.name -}}
# All nodes present this certificate to clients. They authenticate each other with the link secret, so it is no client certificate.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "millstream.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "millstream.certificateSecret" . | toJson }}
  issuerRef: {{ toJson .Values.security.issuer }}
  usages: [digital signature, key encipherment, server auth]
  {{- /* localhost is for kubectl port-forward. */}}
  {{- $hosts := include "millstream.certificateHosts" . | splitList "," }}
  dnsNames: {{ concat $hosts (.Values.httpHosts | default list) (list "localhost") | uniq | toJson }}
{{- end }}
