// Package s3 is the object store on Amazon S3 and compatible servers. A program that embeds a node names its Driver in
// cluster.Config.ObjectStore; without that it links no S3 client.
//
// Invariants: every upload carries a checksum that the server verifies. Transient failures are retried with exponential backoff and
// full jitter. Credentials come only from the source that Config names: there is no chain of defaults, and no default address for
// a role's endpoint. A URL cannot choose the server, so whoever may start a backup cannot direct signed requests elsewhere.
//
// It must not read the environment, or put a secret into an error.
package s3
