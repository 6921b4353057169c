//go:build !integration

package real

import (
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Without the tag only kill_test.go runs: the end-to-end test of `go test ./...`.
func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}
