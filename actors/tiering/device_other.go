//go:build !linux

package tiering

func volumeOf(string) string { return "" }
