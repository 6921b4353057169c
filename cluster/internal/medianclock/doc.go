// Package medianclock converts a node's time to that of the cluster's median clock. It must not read a clock, or measure the skew.
package medianclock
