// Package linksecret reads the file of cluster secrets, and applies its changes while the node runs.
//
// Invariants: a file that is invalid or half written never replaces the secrets in use; no error or log line contains a secret.
//
// It must not decide what a secret proves: package link does.
package linksecret
