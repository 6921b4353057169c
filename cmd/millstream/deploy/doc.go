// Package deploy generates the files that deploy and monitor nodes: a systemd unit, Kubernetes manifests, a Compose file,
// Prometheus alerting rules and a Grafana dashboard. `millstream gen` prints them.
//
// Invariants: every value from the user is validated for the place where it is used, and quoted there, so it cannot inject
// syntax. No file exposes a listener without authentication beyond the network of its pods or containers, or loopback.
// millstream.service is also the unit of the Debian package.
//
// The package must not connect to a node, or to any of those systems.
package deploy
