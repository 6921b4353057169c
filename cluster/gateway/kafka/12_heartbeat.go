package kafka

// Heartbeat, versions 0 to 4.
//
// v3 static members · v4 flexible. Jobs use tagged fields for their reports and commands: see package jobreport.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) heartbeat(k *call, body []byte) error {
	req := kmsg.NewPtrHeartbeatRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrHeartbeatResponse()
	k.answer = func(o *output) { o.message(r) }
	var control []byte
	req.UnknownTags.Each(func(tag uint32, text []byte) {
		switch tag {
		case jobreport.Tag:
			c.takeBulletin(k, req.Group, text, r)
		case jobreport.ControlTag:
			control = text
		}
	})
	k.owe()
	if len(control) > 0 && c.exchangeWithJob(k, req.Group, control, r) {
		return nil
	}
	c.s.port.Heartbeat(broker.Heartbeat{
		Who: k.who, Group: req.Group, Deadline: c.after(groupTimeoutMs),
		Heartbeat: group.Heartbeat{Who: identityOf(req.MemberID, req.InstanceID), Generation: req.Generation},
	}, func(err error) {
		r.ErrorCode = k.code(err)
		k.done()
	})
	return nil
}

// takeBulletin takes one from who may take part in the group, whether they do now or not: a run tells why it has ended when it
// has left. Others get no word of it; the heartbeat itself is refused to them.
func (c *conn) takeBulletin(k *call, app string, text []byte, r *kmsg.HeartbeatResponse) {
	board := c.s.o.Bulletins
	if board == nil || !c.s.port.Operations(k.who, access.Resource{Kind: access.Group, Name: app}).Has(access.Read) {
		return
	}
	if r.UnknownTags.Set(jobreport.Tag, nil); len(text) == 0 {
		return
	}
	if err := board.Take(app, text, c.s.o.Now()); err != nil {
		r.UnknownTags.Set(jobreport.Tag, []byte(err.Error()))
	}
}

// exchangeWithJob reports whether it responds to a job's control message. Otherwise the request is rejected as a heartbeat.
func (c *conn) exchangeWithJob(k *call, app string, message []byte, r *kmsg.HeartbeatResponse) bool {
	port, who := c.s.port, k.who
	if c.s.o.Jobs == nil || !port.Operations(who, access.Resource{Kind: access.Group, Name: app}).Has(access.Read) {
		return false
	}
	from := jobreport.Sender{Host: hostOf(who.Remote), May: func(op access.Operation, topic string) bool {
		return port.Operations(who, access.Resource{Kind: access.Topic, Name: topic}).Has(op)
	}}
	if who.Principal != nil {
		from.User = who.Principal.Name
	}
	c.watch(k, c.s.o.Jobs.Exchange(from, app, message, func(response []byte) {
		r.UnknownTags.Set(jobreport.ControlTag, response)
		k.force(len(response))
		k.done()
	}))
	return true
}
