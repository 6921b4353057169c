// Package seaweedfs starts the S3 server SeaweedFS for tests, by the rules of package servers, and has a proxy that injects faults.
package seaweedfs
