package smoke

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// limit bounds each wait; it is generous, because the machine may be busy.
const limit = 2 * time.Minute

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}
