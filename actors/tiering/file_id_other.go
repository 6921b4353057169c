//go:build !unix && !windows

package tiering

import "os"

// identify cannot tell a file from its copy on this system.
func identify(*os.File) (FileID, error) { return FileID{}, nil }
