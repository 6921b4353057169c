// Package registry serves the REST API of Confluent's Schema Registry, on the router.
//
//	request → router: origin, authentication → ACL check → body, bounded → cluster/internal/registry → JSON
//
// Invariants:
//   - A subject has the ACLs of its topic. A list leaves out the subjects that the caller may not describe.
//   - A change by an authenticated caller is written to the audit log.
//   - Every response is JSON, or the text of one schema. Errors have Confluent's format and codes.
//
// It must not decide about schemas: state/schema does.
package registry
