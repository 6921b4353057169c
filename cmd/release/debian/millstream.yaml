# The settings of this machine's node. `millstream server print-config` prints every key. After a change:
#
#   millstream server check-config --config /etc/millstream/millstream.yaml
#   systemctl restart millstream

data: /var/lib/millstream

# The listeners bind to loopback. This opens them to the network, with TLS and authentication:
#secure: true
#listen: 0.0.0.0

# For a cluster, before the first start. All nodes have the same join and the same secret.
#join: a:7080,b:7080,c:7080
#link:
#  listen: 0.0.0.0:7080
#  advertise: a:7080
#  secret_file: /etc/millstream/link.secret
