package controller

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// AlterSettings changes group settings and cluster-wide defaults. The response is TopicsAltered, with one error or nil for each
// change. It must not be sent before meta.KnowSettings passes.
type AlterSettings struct {
	Changes      []meta.SettingsChange
	ValidateOnly bool
	Deadline     time.Time
}

func (s *shell) alterSettings(c actors.Context, m AlterSettings) {
	table, asker := s.table(), c.Asker()
	steps := make([]step, len(m.Changes))
	for i, change := range m.Changes {
		command, err := s.p.Policy.AlterSettings(table, change)
		steps[i].err = err
		if !m.ValidateOnly {
			steps[i].command = command
		}
	}
	s.propose(c, steps, m.Deadline, func(c actors.Context, steps []step) { c.ReplyTo(asker, TopicsAltered{errsOf(steps)}) })
}
