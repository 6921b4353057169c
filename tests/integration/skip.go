package integration

import (
	"fmt"
	"os"
	"testing"
)

// Only skips the test unless it was built with the tag integration.
func Only(t testing.TB) {
	t.Helper()
	if !enabled {
		t.Skip("it runs in a suite: go test -tags integration")
	}
}

// Slow skips the test unless it was built with the tag node or integration. Every run of the gate runs a test that begins with it.
func Slow(t testing.TB) {
	t.Helper()
	if !slowEnabled {
		t.Skip("it is slow: go test -tags node")
	}
}

// A node rejects unknown variables that begin with MILLSTREAM_, and inherits these.
const (
	// BinaryVariable names a millstream binary of this checkout. The gate builds one for all suites.
	BinaryVariable = "TEST_MILLSTREAM_BINARY"
	// RetryVariable is set by the gate, which runs a test again after SetupTimedOut.
	RetryVariable = "TEST_RETRY_SETUP"
	// SetupReason begins the message of SetupTimedOut.
	SetupReason = "set-up timed out: "
)

// SetupTimedOut ends a test because an install or the start of a foreign server did not finish in time. It is never for a wait on
// Millstream: that time-out is a result.
//
// Under the gate the test is skipped, and the gate runs it again or fails. A skip does not hide what the test has reported before or
// reports during its cleanup, so the gate need not retry any failure. Without the gate the test fails.
func SetupTimedOut(t testing.TB, format string, args ...any) {
	t.Helper()
	message := SetupReason + fmt.Sprintf(format, args...)
	if os.Getenv(RetryVariable) == "" {
		t.Fatal(message)
	}
	t.Skip(message)
}
