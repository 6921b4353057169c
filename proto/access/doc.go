// Package access has the words for who may do what: operations on resources, the rules that allow and deny them, users with
// their credentials, and quotas. Numbers and meanings are Kafka's, so that its tools manage them.
//
// It must not decide: partition/permit does.
package access
