// Package objectstore is the interface to the stores that hold tiered segments and backups, and its implementation on a folder.
// Package s3 has the other one, and package segmentfile the format of the objects that hold records.
//
// Invariants: an object is visible whole or not at all, and is durable once Put has returned. A read returns exactly the bytes
// that were asked for, or an error that names the object. A store that cannot be reached never reports ErrNotFound.
//
// It must not link an S3 client or read the environment, and knows nothing about what objects contain.
package objectstore
