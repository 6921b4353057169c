//go:build integration

package main

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// The program runs to completion with a tiny file and prints its ratio.
func TestQuick(t *testing.T) {
	var out strings.Builder
	err := run(settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}}, &out)
	if errors.Is(err, unix.EINVAL) {
		t.Skip("this file system has no direct I/O:", err)
	}
	if want := "# ratio rate_mb_s cold/blocks / cold/sendfile-verified = "; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v; %q is wanted in\n%s", err, want, &out)
	}
}
