// Package access defines the types of authorization: operations on resources, the ACLs that allow and deny them (Rule), users
// with their credentials, and quotas. Numbers and meanings are Kafka's, so that Kafka's tools can manage them.
//
// The package must not make authorization decisions: partition/permit does.
package access
