// Package s3 has the connectors s3-sink and s3-source, for object stores that speak S3's protocol.
//
// The sink's objects of a partition form a chain: each is named for its first offset, and stores its last offset in its metadata.
// A task attempt continues after the last existing object, regardless of the committed offset. So an object may end anywhere,
// also on a timer.
//
// Invariants: an object is written once, and only if its name is free. Credentials come only from the settings.
//
// The package must not depend on a member.
package s3
