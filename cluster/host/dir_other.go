//go:build !unix

package host

import "io/fs"

// private reports whether only this user can access a file. On these systems, the whole temporary directory is per user.
func private(fs.FileInfo) bool { return true }
