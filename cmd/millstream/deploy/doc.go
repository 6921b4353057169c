// Package deploy writes the files with which members are run and watched: a unit of systemd, objects of Kubernetes, a file of Compose,
// rules of Prometheus and a dashboard of Grafana. `millstream gen` prints them.
//
// Invariants: a value that the user gives is checked against what its place allows, and quoted there, so it stays text. No file opens
// a door beyond the network of its pods or containers, or loopback. millstream.service is also the unit of the Debian package.
//
// It must not talk to a member, or to any of those systems.
package deploy
