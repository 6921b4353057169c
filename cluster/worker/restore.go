package worker

import (
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
)

const (
	notResumed         = -1
	restoreWarningTime = time.Hour
)

// PausedBody returns the body that a definition has in a restored cluster, and whether it is that of a connector that was running.
// The original may still run, and the external system has moved on since the backup.
func PausedBody(raw definition.Definition) (body []byte, paused bool, _ error) {
	d := readDefinition(raw)
	paused = d.Target == report.Running
	reads := d.Form == bodyVersion && d.Way != waySink
	if raw.Kind != definitionKind || !paused && !reads {
		return raw.Body, false, nil
	}
	if paused {
		d.Target = report.Paused
	}
	if reads {
		d.Restored = notResumed
	}
	change, err := d.change()
	if err != nil { // settings at the size limit must not fail a restore
		d.Restored = 0
		change, err = d.change()
	}
	return change.Body, paused, err
}

// hasOffsets reports whether the connector's tasks find a restore by themselves, in their offsets topic.
func (d *defined) hasOffsets(t *placement.Table) bool {
	_, ok := t.Topic(runner.PositionsTopic(d.name))
	return ok && d.Way == waySource
}

// noteResumed starts the time of the warning in a definition that is about to be stored.
func (d *defined) noteResumed(t *placement.Table, now time.Time) {
	if d.Restored != notResumed || d.Target != report.Running {
		return
	}
	if d.Restored = now.Unix(); d.hasOffsets(t) {
		d.Restored = 0
	}
}

// warnOfRestore is for a webhook, and for a source that had not run before the backup.
func (d *defined) warnOfRestore(t *placement.Table, now time.Time, s *report.Status) {
	if d.Restored == notResumed && !d.hasOffsets(t) || d.Restored > 0 && now.Sub(time.Unix(d.Restored, 0)) < restoreWarningTime {
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, "the cluster was restored, and its topics lack what this connector has accepted after the backup: "+
			"have the senders repeat their requests and messages since then")
	}
}
