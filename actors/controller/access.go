package controller

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/proto/fault"
)

// MaxOpenAccessBytes limits the users, ACLs and quotas that are proposed and not yet committed. Requests that are decided at the
// same time do not see each other, so it also bounds how far they can overshoot the table's limit.
const MaxOpenAccessBytes = 8 << 20

func (s *shell) changeAccess(c actors.Context, m ChangeAccess) {
	asker, bytes := c.Asker(), m.Change.Bytes()
	command, errs, err := s.p.Policy.ChangeAccess(s.table(), m.Change)
	switch {
	case err != nil:
		c.Reply(err)
		return
	case m.ValidateOnly:
		c.Reply(AccessChanged{Errs: errs, Version: s.table().Version})
		return
	case s.access+bytes > MaxOpenAccessBytes:
		c.Reply(fault.New(fault.ThrottlingQuotaExceeded, "%d bytes of users, ACLs and quotas are on their way already", s.access).
			WithHint("ask again in a moment"))
		return
	}
	s.access += bytes
	s.propose(c, []step{{command: command}}, m.Deadline, func(c actors.Context, steps []step) {
		s.access -= bytes
		if steps[0].err != nil {
			c.ReplyTo(asker, steps[0].err)
			return
		}
		c.ReplyTo(asker, AccessChanged{Errs: errs, Version: s.table().Version})
	})
}
