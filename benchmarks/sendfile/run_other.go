//go:build !linux

package main

import (
	"errors"
	"io"
)

func run(settings, io.Writer) error { return errors.New("this is measured on Linux only") }
