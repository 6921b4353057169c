package security

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Limits, in bytes, on client-chosen text in audit events and log lines.
const (
	maxNameBytes   = 300
	maxDetailBytes = 2000
)

var deniedCodes = map[access.Kind]fault.Code{
	access.Topic: fault.TopicDenied, access.Group: fault.GroupDenied, access.TransactionalID: fault.TransactionalIDDenied,
	access.Subject: fault.SubjectDenied,
}

const auditTopicReserved = "only the nodes create, write and delete topic " + audit.Topic

// refuse returns the error for an operation that may has denied, and audits and logs the denial.
func (a authorization) refuse(op access.Operation, r access.Resource) error {
	if a.out != nil {
		a.denied(op, r, a.out.Error(), "")
		return a.out
	}
	why, hint := a.explain(op, r)
	return a.forbid(op, r, why, hint)
}

// explain says why something is not allowed, and what to try. It depends only on the ACLs, never on what exists.
func (a authorization) explain(op access.Operation, r access.Resource) (why, hint string) {
	if protected(op, r) {
		return auditTopicReserved, "it can be read, and its retention altered"
	}
	p := a.who.Principal
	e := a.table.Access.Explain(access.Question{User: p.Name, Host: p.Host, Operation: op, Resource: r})
	if e.Command == "" || len(r.Name) > maxNameBytes {
		return e.Reason, "ask an administrator for an ACL"
	}
	return e.Reason, "an administrator can allow it: " + e.Command
}

// forbid is refuse with a given reason.
func (a authorization) forbid(op access.Operation, r access.Resource, why, hint string) error {
	a.denied(op, r, why, hint)
	return fault.New(cmp.Or(deniedCodes[r.Kind], fault.ClusterDenied), "%s", why).WithHint("%s", hint)
}

// denied audits and logs a denial.
func (a authorization) denied(op access.Operation, r access.Resource, why, hint string) {
	e := a.event(audit.Denied, change{op.String(), r.Kind.String(), r.Name, why})
	a.g.o.Note(e)
	if a.g.logged.admit(line{e.User, e.Door, e.Operation, e.Resource, e.Name}, a.g.o.Now()) {
		a.g.o.Logger.Warn("request denied", "user", e.User, "door", e.Door, "remote", e.Remote, "operation", e.Operation,
			"resource", e.Resource, "name", e.Name, "reason", e.Detail, "hint", hint)
	}
}

// change describes a request for the audit log. It has no credential and nothing from a record.
type change struct{ operation, resource, name, detail string }

// changed audits the result of a change.
func (a authorization) changed(c change, err error) {
	e := a.event(audit.Changed, c)
	if err != nil {
		e.Error = clip(err.Error(), maxDetailBytes)
	}
	a.g.o.Note(e)
}

// auditing wraps done so that the change is audited first.
func (a authorization) auditing(c change, done func(error)) func(error) {
	return func(err error) {
		a.changed(c, err)
		done(err)
	}
}

func (a authorization) event(kind audit.Kind, c change) audit.Event {
	e := audit.Event{
		Kind: kind, Remote: a.who.Remote, ClientID: clip(a.who.ClientID, maxNameBytes),
		Operation: c.operation, Resource: c.resource, Name: clip(c.name, maxNameBytes), Detail: clip(c.detail, maxDetailBytes),
	}
	if p := a.who.Principal; p != nil {
		e.User, e.Door = p.Name, p.Door
	}
	return e
}

// clip returns a short copy: the text may be part of a large request, which must not stay in memory for it.
func clip(text string, most int) string {
	if len(text) <= most {
		return strings.Clone(text)
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// A line is logged once in lineInterval. Beyond maxLines distinct lines in that time, denials are only audited.
const (
	lineInterval = time.Minute
	maxLines     = 1024
)

// line is the key by which denials are deduplicated in the log.
type line struct{ user, listener, operation, resource, name string }

// recentLines is the lines that were logged within lineInterval.
type recentLines struct {
	mu    sync.Mutex
	has   map[line]bool
	order []loggedLine // the oldest first
}

type loggedLine struct {
	line
	at time.Time
}

// admit reports whether a line is to be logged now.
func (r *recentLines) admit(l line, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.order) > 0 && now.Sub(r.order[0].at).Abs() >= lineInterval {
		delete(r.has, r.order[0].line)
		r.order = r.order[1:]
	}
	if r.has[l] || len(r.order) >= maxLines {
		return false
	}
	if r.has == nil {
		r.has = map[line]bool{}
	}
	r.has[l], r.order = true, append(r.order, loggedLine{l, now})
	return true
}
