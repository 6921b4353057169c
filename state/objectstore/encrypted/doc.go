// Package encrypted wraps an object store, so that whoever reads the bucket reads no record. docs/design/encryption.md has the format
// and its reasons.
//
// An encrypted object's name ends in ".enc", which the wrapper hides, and sizes are those of the plaintext. A process without keys uses
// the wrapper too, so that it sees encrypted objects for what they are.
//
// Invariants: with a key file, nothing is stored as plaintext but what Options.Exempt names. Every decrypted byte is authenticated. An
// object that cannot be read for lack of a key is listed, and fails with objectstore.ErrNoKey, never as missing or damaged.
//
// Callers give an encrypted object another name than a plaintext one that exists. Otherwise both stay, and both are listed.
//
// It must not put a key into an error, or use more than the standard library's cryptography.
package encrypted
