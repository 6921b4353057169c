//go:build unix && !linux

package tiering

import "os"

func bornNs(*os.File) int64 { return 0 }

func inodeGeneration(*os.File) int64 { return 0 }
