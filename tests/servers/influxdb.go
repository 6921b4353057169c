package servers

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// SharedInfluxDB starts InfluxDB 1, or returns the one that runs. It has no database and no user, and requires authentication:
// the first query, which needs none, must create an administrator.
func SharedInfluxDB(t testing.TB) *Server {
	t.Helper()
	program := Find(t, "influxd")
	return Shared("influxdb", func() *Server {
		s := New(t)
		s.Start(t, nil, program, "-config", s.Write(t, "influxdb.conf", fmt.Sprintf(`reporting-disabled = true
bind-address = %q
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[monitor]
store-enabled = false
[http]
bind-address = %q
auth-enabled = true
`, harness.FreeAddress(t), s.Address)))
		return s
	})
}
