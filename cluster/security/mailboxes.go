package security

// A program that calls actors through the topics has Write on their mailbox. That must not let it edit or delete states, or skip
// messages. A node writes such commands itself, after their own ACLs and with an audit event. The application, which writes expiries,
// is known by its Write on the changelog of the states: with that, it can change any state anyway.

import (
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// needForMailbox checks the records for a topic, if that is a mailbox. bypasses inspects them, and is called only if that matters.
func (a authorization) needForMailbox(topic string, bypasses func() bool) error {
	states, isMailbox := statesOfMailbox(topic)
	if !isMailbox || a.may(access.Write, states) || !bypasses() {
		return nil
	}
	return a.forbid(access.Write, states, "a batch for a mailbox has an operator's command or an expiry, or is too large to be inspected",
		"repair actors with `millstream actor`, and keep a compressed batch below 4 MiB of records")
}

// statesOfMailbox returns the changelog of a mailbox's actors.
func statesOfMailbox(topic string) (_ access.Resource, isMailbox bool) {
	app, actorType, isMailbox := mailbox.ParseTopic(topic)
	if !isMailbox {
		return access.Resource{}, false
	}
	return topicNamed(app + "-" + mailbox.StateStore(actorType) + "-changelog"), true
}

// mayBypassHandler reports whether a frame has such a record, or one that cannot be inspected.
func mayBypassHandler(frame []byte) bool { return mayContain(frame, mailbox.Header, bypassesHandler) }

// bypassesHandler reports whether a task would carry a record out by itself, as a command or an expiry.
func bypassesHandler(r *record.Record) bool {
	var m mailbox.Message
	return m.Decode(r) == nil && (m.IsCommand() || m.Kind == mailbox.Expire)
}
