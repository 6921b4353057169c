data: d
insecure: false
listen: ""
kafka:
  listen: 127.0.0.1:9092
  advertise: ""
  listeners: ""
  advertised_listeners: ""
  commit_by_topic_id: false
grpc:
  listen: 127.0.0.1:7070
  advertise: ""
nats:
  listen: 127.0.0.1:4222
  advertise: ""
  websocket_listen: ""
  websocket_origins: ""
postgres:
  listen: ""
http:
  listen: 127.0.0.1:8080
  advertise: ""
  hosts: ""
join: ""
link:
  listen: ""
  advertise: ""
  secret: ""
  secret_file: ""
rack: ""
secure: false
secure_dir: ""
tls:
  cert: ""
  key: ""
  client_ca: ""
security:
  admin: ""
  super_users: ""
  certificate_names: ""
oauth:
  issuer: ""
  audience: ""
  keys: ""
  claim: ""
  allow_no_audience: false
  ca: ""
topics:
  auto_create: false
  default_partitions: 1
  default_replicas: 0
tasks:
  workers: 0
  commit_interval: 100ms
  # state_bytes: 134217728 (unless it is set, it follows the node's memory)
groups:
  rebalance_delay: 3s
  offsets_retention: 168h
transactions:
  max_timeout: 15m
  id_expiration: 168h
storage:
  bucket_bytes: 1073741824
  # tail_cache_bytes: 33554432 (unless it is set, it follows the node's memory)
  accept_loss: false
  scrub_interval: 168h
log:
  level: info
  format: json
object_store:
  url: ""
  cache_bytes: 1073741824
  scrub_rate: 262144
  take_over: ""
  key_file: ""
  allow_plaintext: false
s3:
  endpoint: ""
  region: ""
  addressing: ""
  ca: ""
  access_key_id: ""
  secret_access_key: ""
  profile: ""
  role: ""
backup:
  url: ""
  allowed: ""
  interval: 0s
  keep: 0
  keep_for: 0s
  rate: 0
  exclude: ""
  allow_partial: false
  verify_rate: 128KiB
sql:
  file: ""
  max_queries: 1000
  query_tasks: 4096
  query_state_bytes: 274877906944
  max_sessions: 256
  # session_bytes: 268435456 (unless it is set, it follows the node's memory)
  session_time: 24h
  scan_rows: 100000
connect:
  files: ""
  secrets: ""
  env: CONNECT_*
  programs: ""
  max_connectors: 1000
  max_tasks: 256
