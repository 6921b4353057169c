// Package calls tests the calling of virtual actors from outside: every protocol, through every node, for actors on nodes and in jobs.
// Package bank has the crashes, and package security the ACLs and quotas.
package calls
