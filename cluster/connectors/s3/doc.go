// Package s3 has the connectors s3-sink and s3-source, for object stores that speak S3's protocol.
//
// The sink's objects of a partition are a chain: each is named for its first offset, and says what its last one is. A life goes on
// behind the last object that is there, whatever has been committed, so objects may end anywhere, also by the clock.
//
// Invariants: an object is written once, and only if its name is free. Credentials come from the settings and from nowhere else.
//
// It must not know a member.
package s3
