//go:build integration

package real

import (
	"os/exec"
	"strings"

	"github.com/millstream-io/millstream/tests/harness"
)

// expectTablesToWait creates an Iceberg sink during a hold. It is no row of storingFeatures, since 0.3.0 has no such connector.
func (s *featureSite) expectTablesToWait() {
	create := exec.Command(harness.Binary(s.t), "connect", "create", "-", "--name", "lake", "--http", s.node().HTTP())
	create.Stdin = strings.NewReader("connector.class=iceberg-sink\ntopics=sink_this\n")
	if out, err := create.CombinedOutput(); err == nil || !strings.Contains(string(out), "the upgrade is held open") {
		s.t.Errorf("an Iceberg sink during the hold: %v\n%s", err, out)
	}
}

// expectNewSettingToWait gives a sink of 0.3.0 the settings that only later releases know.
func (s *featureSite) expectNewSettingToWait() {
	for _, setting := range []string{"filtered.changes=accept", "rekeyed.rows=accept", "optional.fields=email", "unmasked.fields=id"} {
		create := exec.Command(harness.Binary(s.t), "connect", "create", "-", "--name", "filtered", "--http", s.node().HTTP())
		create.Stdin = strings.NewReader("connector.class=http-sink\ntopics=sink_this\nurl=http://" + s.node().HTTP() + "/none\n" + setting)
		if out, err := create.CombinedOutput(); err == nil || !strings.Contains(string(out), "set it once the upgrade is finished") {
			s.t.Errorf("%s during the hold: %v\n%s", setting, err, out)
		}
	}
}
