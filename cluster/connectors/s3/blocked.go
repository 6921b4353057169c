package s3

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// blocked is an object that cannot be read. It blocks its own source partition, and no other.
type blocked struct {
	name, etag string
	warning    string
	lasting    bool   // this version is not retried
	round      uint64 // of the listing in which it was last blocked
}

// refusal returns why the store does not serve an object, or "" if the error is not about the object.
func refusal(err error) string {
	switch c := code(err); {
	case c == "InvalidObjectState":
		return "is archived: restore it"
	case c == "AccessDenied", c == "InvalidRequest", strings.HasPrefix(c, "KMS."):
		return fmt.Sprintf("is denied (%.40s): let the user read and decrypt it", c)
	}
	return ""
}

// block sets the first planned object aside until the next listing.
func (s *source) block(why string, lasting bool) {
	p, waiting := s.planned[0], ""
	if p.position.Where != p.name {
		waiting = "; the later objects of its folder wait for it"
	}
	warning := fmt.Sprintf("object %q %s, or leave it out with objects.regex%s", p.name, why, waiting)
	if s.blocked[p.position.Where].warning != warning {
		s.task.Logger.Warn("an object cannot be read", "identity", p.name, "err", why)
	}
	s.blocked[p.position.Where] = blocked{p.name, p.etag, warning, lasting, s.round}
	s.object.close()
	s.object, s.planned = nil, s.planned[1:]
}

// isBlocked reports whether a source partition is blocked for the rest of this listing.
func (s *source) isBlocked(where string) bool {
	st, ok := s.blocked[where]
	return ok && st.round == s.round
}

// skipBlocked is like isBlocked, for an object that a listing has reached.
func (s *source) skipBlocked(where, name, etag string) bool {
	if st, ok := s.blocked[where]; ok && st.lasting && st.name == name && st.etag == etag {
		st.round = s.round
		s.blocked[where] = st
	}
	return s.isBlocked(where)
}

// forgetBlocked drops the blocked objects that were missing from a complete listing.
func (s *source) forgetBlocked(listed map[string]bool) {
	maps.DeleteFunc(s.blocked, func(where string, st blocked) bool {
		if !listed[where] {
			s.losses.Add(s.task.Now(), st.name, fmt.Sprintf("object %q was deleted before it was read to its end: "+
				"the topic lacks its lines", st.name))
		}
		return !listed[where]
	})
}

// ReportTo implements history.Reporter.
func (s *source) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *source) Warnings() []string {
	warnings := s.losses.Warnings(s.task.Now())
	for _, st := range s.blocked {
		warnings = append(warnings, st.warning)
	}
	for where, is := range s.short {
		if is {
			warnings = append(warnings, fmt.Sprintf("folder %q ends before what has been read of it, so its objects are passed over: "+
				"if it has been written again, delete the connector's offset of it", where))
		}
	}
	slices.Sort(warnings)
	return warnings
}
