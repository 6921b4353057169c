// Package redact removes what may be a secret from settings that are shown to users.
//
// It must not rely on a value being well formed: a password with a reserved character breaks a URL, and is still a password.
package redact
