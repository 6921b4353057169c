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
	// reservedReply is the prefix of subjects that must not be reply subjects, since a reply would then be a request to the
	// server.
	reservedReply = "$JS."
	// requestPrefix is the prefix of subjects that may end in a filter, like the one that creates a consumer.
	requestPrefix = "$JS.API."
	// pullPrefix is the prefix of the requests for whose responses the service applies backpressure itself.
	pullPrefix = "$JS.API.CONSUMER.MSG.NEXT."

	statusNoResponders = 503
	maxNameBytes       = 255
)

// do executes the parsed operation. An error closes the connection.
func (r *reader) do() error {
	op := &r.op
	switch op.Verb {
	case nats.VerbConnect:
		if r.user != nil { // the client would believe that it had changed its identity
			return nats.ErrAuthorization
		}
		options, err := nats.ParseConnect(op.Options)
		if err != nil {
			return err
		}
		r.connect(options)
		r.sendOK()
		return nil
	case nats.VerbPing:
		r.pong()
		return nil
	case nats.VerbPong:
		return nil
	}
	if !r.connected { // as in nats-server, a person who types the protocol may omit CONNECT
		r.connect(r.options)
	}
	switch op.Verb {
	case nats.VerbPublish:
		return r.publish(&op.Message)
	case nats.VerbSubscribe:
		r.subscribe(op)
	default:
		r.route.Unsubscribe(op.ID, op.After)
		r.sendOK()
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
		r.route.AllowAdvisories(r.user.mayHear)
		r.c.user.Store(r.user)
	}
	if s := r.c.s; s.service != nil {
		r.session = s.service.Open(&client{s.o.Router, r.who, own, r.c.gone})
	}
}

// pong responds to a PING, which tells the client that everything before it has been processed.
func (r *reader) pong() {
	r.flush()
	r.say(nats.Pong)
	if r.connected && !r.greeted {
		// While they connect, clients ignore everything but the PONG, so they may have missed a node that joined meanwhile. Also,
		// the INFO before authentication is minimal.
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
	r.sendOK()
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
	if nats.IsAdvisory(m.Subject) {
		r.refuse(nats.DeniedPublish(m.Subject))
		return nil
	}
	r.sendOK()
	if bytes.HasPrefix(m.Subject, []byte(requestPrefix)) && !bytes.HasPrefix(m.Subject, []byte(pullPrefix)) {
		r.awaitRoom()
	}
	subject, reply := m.Subject, m.Reply
	var heard, taken bool
	if r.user == nil {
		heard = r.route.Publish(m, r.options.Echo)
		taken = r.session != nil && r.session.Publish(m)
	} else { // the service goes first, so that it can stop subscribers from replying in its name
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

// sendOK sends +OK to a client in verbose mode.
func (r *reader) sendOK() {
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
