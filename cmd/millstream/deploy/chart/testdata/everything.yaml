# A value other than the default wherever one is possible.
name: "no"
nodes: 5
image: {repository: "registry.example:5000/millstream", tag: "1.0", pullPolicy: Always, pullSecrets: ["1.0"]}
storage: {size: 1Ti, class: "null"}
resources: {requests: {cpu: 2, memory: 4Gi}, limits: {cpu: 4, memory: 8Gi}}
nodeSelector: {streaming: "true"}
tolerations: [{key: streaming, operator: Exists, effect: NoSchedule}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [arm64]}]}]
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app.kubernetes.io/name: millstream}}}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]
rack: machine
priorityClassName: streaming
podLabels: {team: "1"}
podAnnotations: {note: "a: b"}
serviceAccount: {name: "1", annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/streaming"}}
settings: {topics.auto_create: true, log: {level: debug}}
env: [{name: HTTPS_PROXY, valueFrom: {secretKeyRef: {name: proxy, key: url}}}]
volumes: [{name: shared, persistentVolumeClaim: {claimName: shared}}]
volumeMounts: [{name: shared, mountPath: /mnt/shared}]
linkSecret: "2"
security:
  enabled: true
  issuer: {name: "4", kind: ClusterIssuer}
  adminSecret: "5"
  clientCASecret: "6"
postgres: {enabled: true}
httpHosts: [console.example]
clusterDomain: cluster.example
external: {domain: kafka.example, annotations: {service.beta.kubernetes.io/aws-load-balancer-internal: "true"}}
networkPolicy: {from: [{ipBlock: {cidr: 192.0.2.0/24}}]}
objectStore: {url: "s3://streams/tiered", keySecret: "7"}
s3: {endpoint: "https://s3.example", region: eu-central-1, role: web-identity}
backup: {url: /mnt/shared/backups, interval: 1h, keep: 24, keepFor: 168h}
restore: {url: "s3://streams/backups", id: "1", exclude: ["logs-*"], allowPartial: true, local: true, noExpiry: true}
upgrade: {hold: true, allowUnready: true}
monitoring:
  labels: {release: prometheus}
  serviceMonitor: {enabled: true, interval: 1m, credentialsSecret: "8"}
  rules: {enabled: true}
