{{- $name := include "millstream.name" . -}}
# A DNS name for each pod, even before it is ready: nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "millstream.metadata" (list . "-members" (dict "app.kubernetes.io/component" "members")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "millstream.selector" . | nindent 4 }}
  ports:
    - {name: link, port: 7080, targetPort: link}
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: http, port: 8080, targetPort: http}
---
# The bootstrap address of clients.
apiVersion: v1
kind: Service
metadata:
  {{- include "millstream.metadata" (list . "") | nindent 2 }}
spec:
  type: ClusterIP
  # A consumer of the REST proxy exists on one node only.
  sessionAffinity: ClientIP
  selector:
    {{- include "millstream.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: grpc, port: 7070, targetPort: grpc}
    - {name: nats, port: 4222, targetPort: nats}
    - {name: http, port: 8080, targetPort: http}
    {{- if .Values.postgres.enabled }}
    - {name: postgres, port: 5432, targetPort: postgres}
    {{- end }}
{{- if .Values.external.domain }}
{{- range $i := until (int .Values.nodes) }}
---
# External Kafka clients reach each pod by its own name, which external-dns creates if it is installed.
apiVersion: v1
kind: Service
metadata:
  {{- include "millstream.metadata" (list $ (printf "-%d" $i)) | nindent 2 }}
  {{- $hostname := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $name $i $.Values.external.domain) }}
  annotations: {{ merge $hostname ($.Values.external.annotations | default dict) | toJson }}
spec:
  type: LoadBalancer
  # A pod may lead partitions while others of its replicas still catch up.
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: "{{ $name }}-{{ $i }}"}
  ports:
    - {name: external, port: 9094, targetPort: external}
{{- end }}
{{- end }}
