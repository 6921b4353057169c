//go:build !unix

package file

import "os"

func lock(*os.File) error { return nil }

func inodeOf(os.FileInfo) uint64 { return 0 }
