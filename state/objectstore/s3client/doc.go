// Package s3client sets up minio-go for the S3 object store and the S3 connectors.
//
// Invariants: a client takes nothing from the environment, does not retry, fails on a stalled connection, and reads only responses
// of bounded size into memory. It takes no error document or web page for a result, whatever its status.
//
// It must not know what is stored.
package s3client
