# The settings of this machine's member. `millstream server print-config` prints every key. After a change:
#
#   millstream server check-config --config /etc/millstream/millstream.yaml
#   systemctl restart millstream

data: /var/lib/millstream

# The doors listen on loopback. This opens them to the network, with TLS and logins:
#secure: true
#listen: 0.0.0.0

# For a cluster, before the first start. All members have the same join and the same secret.
#join: a:7080,b:7080,c:7080
#link:
#  listen: 0.0.0.0:7080
#  advertise: a:7080
#  secret_file: /etc/millstream/link.secret
