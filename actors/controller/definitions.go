package controller

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// MaxOpenDefinitionBytes limits the definitions that are proposed and not yet committed. Requests that are decided at the same
// time do not see each other, so it also bounds how far they can overshoot definition.MaxTotalBytes.
const MaxOpenDefinitionBytes = definition.MaxRequestBytes

func (s *shell) changeDefinitions(c actors.Context, m ChangeDefinitions) {
	asker, bytes := c.Asker(), meta.DefinitionBytes(m.Changes)
	command, err := s.p.Policy.ChangeDefinitions(s.table(), m.Request, m.Changes)
	if err == nil && s.defining+bytes > MaxOpenDefinitionBytes {
		err = fault.New(fault.ThrottlingQuotaExceeded, "%d bytes of definitions are on their way already", s.defining).
			WithHint("ask again in a moment")
	}
	s.defining += bytes
	s.propose(c, []step{{command: command, err: err}}, m.Deadline, func(c actors.Context, steps []step) {
		s.defining -= bytes
		if err := steps[0].err; err != nil && fault.CodeOf(err) != fault.ConditionFailed {
			c.ReplyTo(asker, err)
			return
		}
		c.ReplyTo(asker, DefinitionsChanged{Err: steps[0].err, Version: s.table().Version})
	})
}
