package nats

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

// Closing a socket while bytes still arrive resets it, and the client may lose what was written last. So the socket is drained
// first: until the client closes it or is silent for lingerSilence, and for at most maxLinger.
const (
	lingerSilence = 100 * time.Millisecond
	maxLinger     = time.Second
)

// Reasons for closing a connection without an -ERR. Clients treat an unknown -ERR as fatal, and would not reconnect.
var (
	errPending       = errors.New("slow consumer: too much output is pending for it")
	errMemberPending = errors.New("slow consumer: too much output is pending for all connections, and this one has kept the most")
	errBacklog       = errors.New("slow consumer: others wait for the memory of its pending output")
	errNotReading    = errors.New("slow consumer: it does not read its pending output")
	errUnfinished    = errors.New("a message has begun and does not arrive")
)

// conn is one connection.
type conn struct {
	s      *server
	socket net.Conn // for deadlines, and to close it
	nc     net.Conn // used by the reader and the writer; TLS if the listener has it, and above that any frames
	id     uint64
	remote string
	out    output
	kernel *listener.Socket

	webSocket bool       // it came through Options.WebSocket
	frames    *frameConn // nil until its upgrade

	requests, responses accounts

	takesInfo atomic.Bool          // the client accepts asynchronous INFO
	user      atomic.Pointer[user] // nil without authentication

	once  sync.Once
	gone  chan struct{} // closed when nothing more is to be read; cause and why are set then
	cause Cause
	why   error
}

func newConn(s *server, nc net.Conn, id uint64) *conn {
	c := &conn{s: s, socket: nc, nc: nc, id: id, remote: nc.RemoteAddr().String(), gone: make(chan struct{})}
	if s.o.Security.Enabled() {
		c.nc = bare(nc)
	}
	name := budget.ClientName("", listener.Origin{Remote: c.remote}.Network())
	c.kernel, c.requests, c.responses = listener.NewSocket(nc), openAccounts(s.o.Requests, name), openAccounts(s.o.Responses, name)
	c.out.c, c.out.woken, c.out.watch = c, make(chan struct{}, 1), c.watchOutput()
	return c
}

// run serves the connection until it ends, on its reader goroutine.
func (c *conn) run(tooMany bool) Cause {
	in := c.begin()
	entered := !c.ended() // the listener reports failed authentications, in aggregate
	var writer sync.WaitGroup
	writer.Go(c.out.write)
	if tooMany {
		c.end(CauseLimit, nats.ErrManyConnections)
	}
	route := c.s.o.Router.Attach(&c.out)
	r := newReader(c, route)
	r.run(in)
	c.s.reading.Done()
	if c.cause == CauseDrain {
		<-c.s.served
	}
	route.Close()
	var refusal nats.Refusal
	if errors.As(c.why, &refusal) {
		c.out.refuse(refusal)
	}
	c.out.finish()
	// A client that reads a byte now and then must not hold its connection slot forever.
	late := time.AfterFunc(max(c.s.o.WriteTimeout, c.s.o.DrainTimeout), func() { c.dropSlow(errNotReading) })
	writer.Wait()
	late.Stop()
	if c.frames != nil {
		c.frames.sendClose(c.cause)
		c.nc = c.frames.Conn
	}
	if c.cause != CauseClient {
		c.linger()
	}
	listener.Abort(c.socket)
	if why, ok := errors.AsType[cutOff](c.why); ok {
		c.logCutOff(r.who, why)
	} else if c.why != nil && entered {
		c.s.o.Logger.Warn("nats connection ended", "remote", c.remote, "cause", string(c.cause), "err", c.why)
	}
	return c.cause
}

func (c *conn) linger() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	waste := make([]byte, smallBytes)
	for until := time.Now().Add(maxLinger); time.Now().Before(until); {
		_ = c.nc.SetReadDeadline(time.Now().Add(lingerSilence))
		if _, err := c.nc.Read(waste); err != nil {
			return
		}
	}
}

// end stops reading; pending output is still written. The first cause wins. why is logged, and sent as -ERR if it is a protocol
// error.
func (c *conn) end(cause Cause, why error) {
	c.once.Do(func() {
		c.cause, c.why = cause, why
		close(c.gone)
		_ = c.socket.SetReadDeadline(time.Unix(1, 0))
	})
}

// endByRead ends the connection after a read has failed.
func (c *conn) endByRead(err error) {
	if _, refused := errors.AsType[frameError](err); refused {
		c.end(CauseMalformed, err)
	} else {
		c.end(CauseClient, nil)
	}
}

// kill is like end, but also discards pending output.
func (c *conn) kill(cause Cause, why error) {
	c.end(cause, why)
	c.out.abandon()
	listener.Abort(c.socket)
}

func (c *conn) ended() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

func (c *conn) sayInfo(addresses []string) {
	info := c.s.info
	info.ClientID, info.ConnectURLs = c.id, addresses
	if c.webSocket { // the addresses are those of TCP listeners
		info.ConnectURLs = nil
		locate(&info, c.s.o.WebSocket)
	}
	info.ClientIP, _, _ = net.SplitHostPort(c.remote) // empty if it has none
	c.out.say(string(nats.AppendInfo(nil, &info)))
	c.out.Wake()
}

// client is a connection as the service sees it.
type client struct {
	sender router.Sender
	who    caller.Who
	own    *router.Scope // nil without authentication
	gone   <-chan struct{}
}

// Send implements router.Client.
func (c *client) Send(out []router.Outgoing) (unheard []int) {
	if c.own != nil {
		for i := range out {
			out[i].Among = c.own
		}
	}
	return c.sender.Send(out)
}

// Who implements router.Client.
func (c *client) Who() caller.Who { return c.who }

// Gone implements router.Client.
func (c *client) Gone() <-chan struct{} { return c.gone }
