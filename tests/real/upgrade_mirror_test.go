//go:build integration

package real

import (
	"os/exec"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/tests/harness"
)

// expectMirrorsToWait adds a mirror during a hold. It is no row of storingFeatures: 0.3.0 has no mirrors, so this build must store
// nothing of one, which the next start of 0.3.0 shows.
func (s *featureSite) expectMirrorsToWait() {
	source := startStandalone(s.t, harness.Binary(s.t), s.t.TempDir())
	defer source.Stop()
	sqlUser{source, s.t}.do("", "topic", "create", "mirrored")
	add := exec.Command(harness.Binary(s.t), "mirror", "add", "old", "--from", "kafka://"+source.Kafka(), "--http", s.node().HTTP())
	out, err := add.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "the upgrade is held open") {
		s.t.Errorf("a mirror during the hold: %v\n%s", err, out)
	}
	add = exec.Command(harness.Binary(s.t), "mirror", "add", "old", "--from", "nats://"+source.NATS(), "--http", s.node().HTTP())
	if out, err = add.CombinedOutput(); err == nil || !strings.Contains(string(out), "the upgrade is held open") {
		s.t.Errorf("a mirror of NATS during the hold: %v\n%s", err, out)
	}
	conn, err := nats.Connect(s.node().NATS())
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	m, err := conn.Request("$JS.API.STREAM.RESTORE.restored", []byte(`{"config":{"name":"restored"}}`), time.Minute)
	if err != nil || !strings.Contains(string(m.Data), "the upgrade is held open") {
		s.t.Errorf("the restore of a stream during the hold: %v, %+v", err, m)
	}
}
