# The manual's page is docs/operate/kubernetes.md. Secrets that these values name must exist in the release's namespace.
# null is the same as "", {} or [] where that is the default. Elsewhere it deletes the default, which is the error "missing property".

# Of the cluster; its pods and other objects are named after it. Empty is the release's name.
name: ""
# 1, or 3 and more. Before you lower it, remove the nodes of the last pods from the cluster.
nodes: 3
# A hook refuses an upgrade or a rollback that would delete the pod of a node that is not removed.
scaleDownCheck: true

image:
  # Without a tag.
  repository: millstream
  # Empty is the chart's version.
  tag: ""
  # sha256:…; it takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The volume of each node. Kubernetes allows no later change of these two.
storage:
  size: 20Gi
  # Empty is the default class.
  class: ""

# Of each node. The memory limit is a whole number with Mi, Gi or Ti, and is also the request unless you set one.
# GOMEMLIMIT is three quarters of it.
resources:
  requests:
    cpu: 500m
  limits:
    memory: 2Gi

nodeSelector: {}
tolerations: []
# Without a podAntiAffinity of your own, each pod prefers a machine of its own.
affinity: {}
# Empty prefers an even spread over zones. A constraint without a labelSelector gets that of the pods.
topologySpreadConstraints: []
# What a node's rack is; the replicas of a partition are spread over racks.
#   zone     the pod's label topology.kubernetes.io/zone, which Kubernetes 1.35 and later copies from the machine
#   machine  the name of the Kubernetes node
rack: zone
priorityClassName: ""
podLabels: {}
podAnnotations: {}

serviceAccount:
  create: true
  # Empty is the cluster's name, or without create the namespace's default account.
  name: ""
  # They need create.
  annotations: {}

# Any setting of a node that no other value sets, nested or with dots: {topics.auto_create: true, log: {level: debug}}
# The chart fixes the addresses, ports and paths, such as http.listen and data. Write the key "off" in quotes.
settings: {}
# Further variables, volumes and mounts of a node's container, as in a pod's spec. Use valueFrom for settings that are secret.
env: []
volumes: []
volumeMounts: []

# A Secret with the key link.secret, by which nodes authenticate each other. Empty generates NAME-link.
linkSecret: ""

security:
  # Require TLS and authentication on all listeners for clients.
  enabled: false
  # A Secret of your own with tls.crt, tls.key and ca.crt. Empty is NAME-tls.
  certificateSecret: ""
  # Or an issuer of cert-manager, which the chart asks for NAME-tls.
  issuer:
    name: ""
    kind: Issuer
    group: cert-manager.io
  # A Secret with the key admin.password. Empty generates NAME-admin.
  adminSecret: ""
  # A Secret whose ca.crt has the CAs of client certificates (mTLS). Empty accepts none.
  clientCASecret: ""

postgres:
  # Open the PostgreSQL listener, on port 5432.
  enabled: false

# Host names of the HTTP listener besides those of the services, such as that of an ingress.
httpHosts: []
clusterDomain: cluster.local

external:
  # Gives each pod a load balancer, for Kafka clients at POD.DOMAIN:9094. It needs security.enabled.
  domain: ""
  annotations: {}

networkPolicy:
  # Admits pods of this namespace, and of namespaces with the label NAME-client=true.
  enabled: true
  # Further peers, as in a NetworkPolicy.
  from: []

objectStore:
  # Where tiered topics keep their history: s3://BUCKET/PREFIX, or a folder that all pods mount.
  url: ""
  # A Secret with the key object.keys, the file of `millstream secure key`. It encrypts tiered segments and backups.
  keySecret: ""

# For every s3:// URL.
s3:
  endpoint: ""
  region: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # Or a role: web-identity (IRSA), container (EKS Pod Identity) or instance.
  role: ""

backup:
  url: ""
  # Time between backups, such as 1h. Empty is no schedule.
  interval: ""
  # The schedule keeps this many backups, and those younger than keepFor. Without either it keeps all. Both need interval.
  keep: 0
  keepFor: ""

# Founds the cluster of a new release from a backup. The values are the options of `millstream backup restore`.
# It needs backup.url, where the restore is recorded so that it happens only once. Each pod writes to a changed one before it starts.
# Keep these values afterwards: without them, the loss of all volumes starts an empty cluster.
restore:
  url: ""
  # Name one: empty is the newest backup, so an interrupted restore starts over if a newer one has appeared.
  id: ""
  exclude: []
  allowPartial: false
  local: false
  noExpiry: false

upgrade:
  # Holds an upgrade open, so that you can go back until `millstream cluster upgrade finish`. Set it together with the new image.
  hold: false
  # An upgrade fails if it would stop a pod while another is not ready. Set this only for an upgrade that repairs that pod.
  allowUnready: false

# Objects for the Prometheus Operator.
monitoring:
  # Labels by which your Prometheus selects them.
  labels: {}
  serviceMonitor:
    enabled: false
    interval: 30s
    # With security.enabled: a Secret with the username and password of a user who may describe the cluster.
    credentialsSecret: ""
  rules:
    # The alerts of `millstream gen prometheus-rules`. They cover every cluster that a Prometheus scrapes, so one release needs them.
    enabled: false
