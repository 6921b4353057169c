package nats

import (
	"bytes"
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// reservedReply begins the subjects on which a client must not have answers sent: they would be requests of the server.
	reservedReply = "$JS."
	// requestPrefix begins the subjects that may end in a filter, as that which makes a consumer does.
	requestPrefix = "$JS.API."

	statusNoResponders = 503
	maxNameBytes       = 255
)

// do carries out the operation that was parsed. An error ends the connection.
func (r *reader) do() error {
	op := &r.op
	switch op.Verb {
	case nats.VerbConnect:
		if r.user != nil { // it would believe that it is somebody else now
			return nats.ErrAuthorization
		}
		options, err := nats.ParseConnect(op.Options)
		if err != nil {
			return err
		}
		r.connect(options)
		r.agree()
		return nil
	case nats.VerbPing:
		r.pong()
		return nil
	case nats.VerbPong:
		return nil
	}
	if !r.connected { // as at nats-server, somebody who types may leave it out
		r.connect(r.options)
	}
	switch op.Verb {
	case nats.VerbPublish:
		return r.publish(&op.Message)
	case nats.VerbSubscribe:
		r.subscribe(op)
	default:
		r.route.Unsubscribe(op.ID, op.After)
		r.agree()
	}
	return nil
}

func (r *reader) connect(options nats.Connect) {
	r.options = options
	r.c.out.takeHeaders(options.Headers)
	if r.connected {
		return
	}
	r.connected = true
	r.setAlarm(time.Now())
	r.who.ClientID, r.who.Remote = strings.ToValidUTF8(options.Name[:min(len(options.Name), maxNameBytes)], ""), r.c.remote
	r.route.Identify(r.who)
	own := router.Own(r.who)
	if r.who.Principal != nil {
		r.user = &user{c: r.c, route: r.route, who: r.who, own: own, known: map[string]bool{}}
		r.c.user.Store(r.user)
	}
	if s := r.c.s; s.service != nil {
		r.session = s.service.Open(&client{s.o.Router, r.who, own, r.c.gone})
	}
}

// pong answers a PING, by which clients learn that all before it has been passed on.
func (r *reader) pong() {
	r.flush()
	r.say(nats.Pong)
	if r.connected && !r.greeted {
		// Clients take nothing but the PONG while they connect, so they may have missed a member that came meanwhile. And
		// the INFO before a login tells little.
		r.greeted = true
		r.c.takesInfo.Store(r.options.Protocol > 0)
		if addresses := r.c.s.addresses(false); r.options.Protocol > 0 && (len(addresses) > 0 || r.c.s.o.Security.Enabled()) {
			r.c.sayInfo(addresses)
		}
	}
}

func (r *reader) subscribe(op *nats.Operation) {
	var err error
	if r.user != nil {
		err = r.user.subscribe(op)
	} else {
		err = r.route.Subscribe(op.Subject, op.Queue, op.ID)
	}
	if refusal, ok := errors.AsType[nats.Refusal](err); ok {
		r.refuse(refusal)
		return
	}
	r.agree()
}

func (r *reader) publish(m *nats.Message) error {
	if m.Header != nil && !r.options.Headers {
		return nats.ErrNoHeaders
	}
	r.published++
	r.produced += len(m.Header) + len(m.Payload)
	valid := nats.ValidSubject(m.Subject) || bytes.HasPrefix(m.Subject, []byte(requestPrefix))
	if !valid && r.options.Pedantic {
		r.refuse(nats.ErrPublishSubject)
	}
	if bytes.HasPrefix(m.Reply, []byte(reservedReply)) || r.user != nil && len(m.Reply) > maxReplyBytes {
		r.refuse(nats.ReservedReply(m.Reply))
		return nil
	}
	r.agree()
	subject, reply := m.Subject, m.Reply
	var heard, taken bool
	if r.user == nil {
		heard = r.route.Publish(m, r.options.Echo)
		taken = r.session != nil && r.session.Publish(m)
	} else { // the service first, which keeps subscribers from answering in its name
		taken = r.session != nil && r.session.Publish(m)
		heard = r.user.publish(m, r.options.Echo)
	}
	if taken {
		return nil
	}
	if !heard && r.user != nil && r.user.denied(subject) {
		r.refuse(nats.DeniedPublish(subject))
	}
	if !heard && reply != nil && r.options.NoResponders {
		header := nats.AppendStatus(nil, statusNoResponders, "", record.Header{Key: "Nats-Subject", Value: subject})
		r.route.Answer(&nats.Message{Subject: reply, Header: header})
	}
	return nil
}

// agree says +OK to a client that has asked for it.
func (r *reader) agree() {
	if r.options.Verbose {
		r.say(nats.OK)
	}
}

func (r *reader) say(line string) {
	r.c.out.say(line)
	r.said = true
}

func (r *reader) refuse(why nats.Refusal) {
	r.c.out.refuse(why)
	r.said = true
}
