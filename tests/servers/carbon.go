package servers

import (
	"fmt"
	"testing"
)

// SharedCarbon starts Graphite's carbon-cache, or returns the one that runs. Its files lie in the folder "whisper", keep a point a
// minute for a day, and are named after their series also where those have tags.
func SharedCarbon(t testing.TB) *Server {
	t.Helper()
	program := Find(t, "carbon-cache")
	return Shared("carbon", func() *Server {
		s := New(t)
		s.Write(t, "storage-schemas.conf", "[all]\npattern = .*\nretentions = 60s:1d\n")
		// ENABLE_TAGS would only make it notify graphite-web of new series.
		s.Start(t, nil, program, "--debug", "--config", s.Write(t, "carbon.conf", fmt.Sprintf(`[cache]
STORAGE_DIR = %[1]s
LOCAL_DATA_DIR = %[1]s/whisper
CONF_DIR = %[1]s
LOG_DIR = %[1]s
PID_DIR = %[1]s
ENABLE_TAGS = False
TAG_HASH_FILENAMES = False
CARBON_METRIC_INTERVAL = 0
LINE_RECEIVER_INTERFACE = 127.0.0.1
LINE_RECEIVER_PORT = %[2]s
PICKLE_RECEIVER_PORT = 0
CACHE_QUERY_INTERFACE = 127.0.0.1
CACHE_QUERY_PORT = 0
`, s.Dir, s.Port)), "start")
		return s
	})
}
