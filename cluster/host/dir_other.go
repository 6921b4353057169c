//go:build !unix

package host

import "io/fs"

// private reports whether a file is this user's alone: so is the whole temporary directory here.
func private(fs.FileInfo) bool { return true }
