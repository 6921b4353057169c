//go:build !linux

package servers

import "os/exec"

func handOver(string) error { return nil }

func confine(*exec.Cmd) {}
