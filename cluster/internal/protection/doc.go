// Package protection sets up a node's security from its configuration: TLS, authentication, authorization, quotas and the audit log.
// The mechanisms are in cluster/security.
//
//	Open: certificates → authenticator → each listener asks ForListener → each gateway gets a port from Guard
//
// Invariants: it is open before the first listener; a table from the disk, which may still have a deleted user or ACL, admits nobody
// until CaughtUp; Close returns when its goroutines have ended.
//
// It must not decide about a request: the authorizer does.
package protection
