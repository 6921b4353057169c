package worker

import (
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/definition"
)

// PausedBody returns the body that a definition has in a restored cluster, and whether it is that of a connector that was running.
// The original may still run, and the external system has moved on since the backup.
func PausedBody(raw definition.Definition) (body []byte, paused bool, _ error) {
	d := readDefinition(raw)
	if raw.Kind != definitionKind || d.Target != report.Running {
		return raw.Body, false, nil
	}
	d.Target = report.Paused
	change, err := d.change()
	return change.Body, true, err
}
