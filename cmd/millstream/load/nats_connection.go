package load

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// ErrNoTLS says that a NATS server was to be reached by TLS, and offers none.
var ErrNoTLS = errors.New("the server offers no TLS")

const (
	// natsBuffer is the size of what is read at once, and so of the longest line.
	natsBuffer = 64 << 10
	// mostMessageBytes is above what any server lets a message be.
	mostMessageBytes = 128 << 20
	// answersID and deliveriesID name the two subscriptions of a connection.
	answersID, deliveriesID = "1", "2"
)

// natsConnection publishes without waiting, and gives each answer to who has asked. Its first error ends it.
type natsConnection struct {
	address string
	conn    net.Conn
	inbox   string // ends with a dot
	most    int    // bytes of a message
	deliver func(natsMessage)

	life context.Context // its cause is why it has ended
	fail context.CancelCauseFunc
	jobs sync.WaitGroup
	more chan struct{}

	mu       sync.Mutex
	out      []byte
	asked    uint64
	answered uint64
	waiting  map[uint64]func([]byte, error) // nil when all have been told of the end
}

// natsMessage is what a subscription gets.
type natsMessage struct {
	subject, id string
	status      string // "503", "409 Consumer Deleted"; empty for an ordinary message
	data        []byte
}

// connect logs in at the first server that answers. deliver gets what is pulled, and must not block. Close the connection.
func (d NATS) connect(ctx context.Context, deliver func(natsMessage)) (c *natsConnection, err error) {
	for _, address := range d.Servers {
		c = &natsConnection{
			address: address, inbox: fmt.Sprintf("_INBOX.%016x.", rand.Uint64()), deliver: deliver, more: make(chan struct{}, 1),
			waiting: map[uint64]func([]byte, error){},
		}
		var in *bufio.Reader
		if in, err = c.greet(ctx, d); err == nil {
			c.life, c.fail = context.WithCancelCause(context.WithoutCancel(ctx))
			context.AfterFunc(c.life, func() { _ = c.conn.Close() })
			c.jobs.Go(func() { c.readAll(in) })
			c.jobs.Go(c.writeAll)
			c.jobs.Go(func() { c.watch(d.Timeout) })
			return c, nil
		}
		if fault.CodeOf(err) != fault.Unreachable {
			break
		}
	}
	return nil, err
}

// greet dials, goes over to TLS where either side wants it, and logs in.
func (c *natsConnection) greet(ctx context.Context, d NATS) (in *bufio.Reader, err error) {
	ctx, cancel := context.WithTimeout(ctx, d.DialTimeout)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", c.address)
	if err != nil {
		return nil, unreachable(c.address, err)
	}
	keep := context.AfterFunc(ctx, func() { _ = plain.Close() })
	c.conn = plain
	if in, err = c.logIn(d); !keep() {
		err = unreachable(c.address, errors.New("no greeting in time: is that a NATS door?"))
	}
	if err != nil {
		_ = plain.Close()
	}
	return in, err
}

func (c *natsConnection) logIn(d NATS) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(c.conn, natsBuffer)
	line, err := in.ReadSlice('\n')
	if err != nil {
		return nil, unreachable(c.address, err)
	}
	var info struct {
		nats.Info
		TLSAvailable bool `json:"tls_available"`
	}
	if text, ok := bytes.CutPrefix(line, []byte("INFO ")); !ok || json.Unmarshal(text, &info) != nil {
		return nil, unreachable(c.address, errors.New("its greeting is not that of a NATS server"))
	}
	c.most = info.MaxPayload
	if d.TLS != nil && !info.TLSRequired && !info.TLSAvailable {
		return nil, ErrNoTLS
	}
	if d.TLS != nil || info.TLSRequired {
		config := &tls.Config{MinVersion: tls.VersionTLS12}
		if d.TLS != nil {
			config = d.TLS.Clone()
		}
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(c.address)
		}
		c.conn = tls.Client(c.conn, config)
		in.Reset(c.conn)
	}
	options, _ := json.Marshal(struct { // of texts and flags
		nats.Connect
		nats.Credentials
	}{nats.Connect{Name: "millstream", Protocol: 1, Echo: true, Headers: true, NoResponders: true}, d.Login})
	_, unsent := fmt.Fprintf(c.conn, "CONNECT %s\r\nSUB %sa.* %s\r\nSUB %sd %s\r\nPING\r\n",
		options, c.inbox, answersID, c.inbox, deliveriesID)
	for verb := ""; verb != "PONG"; { // a server that hangs up says why first
		if verb, _, err = c.next(in); err != nil {
			if unsent != nil && fault.CodeOf(err) == fault.Unreachable {
				err = unreachable(c.address, unsent)
			}
			return nil, err
		}
	}
	return in, nil
}

// next reads one operation of the server. Its -ERR is an error.
func (c *natsConnection) next(in *bufio.Reader) (verb string, m natsMessage, err error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return "", m, unreachable(c.address, err)
	}
	verb, rest, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	switch verb {
	case "-ERR":
		return verb, m, natsRefusal(strings.Trim(rest, " '"))
	case "MSG", "HMSG":
		if m, err = readMessage(in, strings.Fields(rest), verb == "HMSG"); err != nil {
			err = unreachable(c.address, err)
		}
	}
	return verb, m, err
}

// readMessage reads what follows a line with the words: subject, id, perhaps a reply, with headers their size, the whole size.
func readMessage(in io.Reader, words []string, headers bool) (m natsMessage, err error) {
	var head, size int
	if len(words) >= 3 {
		size, err = strconv.Atoi(words[len(words)-1])
	}
	if headers && len(words) >= 4 && err == nil {
		head, err = strconv.Atoi(words[len(words)-2])
	}
	if len(words) < 3 || err != nil || head < 0 || size < head || size > mostMessageBytes {
		return m, errors.New("its message is not of the NATS protocol")
	}
	body := make([]byte, size+len(nats.LineEnd))
	if _, err := io.ReadFull(in, body); err != nil {
		return m, err
	}
	first, _, _ := bytes.Cut(body[:head], []byte(nats.LineEnd))
	status := bytes.TrimSpace(bytes.TrimPrefix(first, []byte("NATS/1.0")))
	return natsMessage{subject: words[0], id: words[1], status: string(status), data: body[head:size]}, nil
}

func natsRefusal(why string) error {
	code := fault.Unknown
	switch lower := strings.ToLower(why); {
	case strings.HasPrefix(lower, "permissions violation"):
		code = fault.SubjectDenied
	case strings.Contains(lower, "authorization"), strings.Contains(lower, "authentication"):
		code = fault.AuthenticationFailed
	}
	return fault.New(code, "%s", why)
}

// readAll runs until the connection has ended and all who wait have been told.
func (c *natsConnection) readAll(in *bufio.Reader) {
	for c.life.Err() == nil {
		switch verb, m, err := c.next(in); {
		case err != nil:
			c.fail(err)
		case verb == "PING":
			c.mu.Lock()
			c.out = append(c.out, nats.Pong...)
			c.mu.Unlock()
			c.flush()
		case m.id == answersID:
			c.answer(m)
		case m.id == deliveriesID && c.deliver != nil:
			c.deliver(m)
		}
	}
	c.mu.Lock()
	waiting := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	for _, done := range waiting {
		done(nil, context.Cause(c.life))
	}
}

func (c *natsConnection) answer(m natsMessage) {
	n, _ := strconv.ParseUint(m.subject[strings.LastIndexByte(m.subject, '.')+1:], 10, 64) // 0 was never asked
	c.mu.Lock()
	done := c.waiting[n]
	delete(c.waiting, n)
	c.answered++
	c.mu.Unlock()
	switch {
	case done == nil:
	case m.status != "":
		done(nil, fault.New(fault.Unreachable, "nobody at %s takes the request (%s): is JetStream on?", c.address, m.status))
	default:
		done(m.data, nil)
	}
}

// watch ends a connection on which a whole period brings no answer, though one is due.
func (c *natsConnection) watch(period time.Duration) {
	for due, before := false, uint64(0); ; {
		select {
		case <-time.After(period):
		case <-c.life.Done():
			return
		}
		c.mu.Lock()
		if due && c.answered == before {
			c.fail(fault.New(fault.RequestTimedOut, "no answer from %s", c.address))
		}
		due, before = len(c.waiting) > 0, c.answered
		c.mu.Unlock()
	}
}

// writeAll sends what has gathered while the last write took its time.
func (c *natsConnection) writeAll() {
	var out []byte
	for {
		select {
		case <-c.more:
		case <-c.life.Done():
			return
		}
		c.mu.Lock()
		out, c.out = c.out, out[:0]
		c.mu.Unlock()
		if _, err := c.conn.Write(out); err != nil {
			return // the reader meets the same, and perhaps the server's reason before
		}
	}
}

func (c *natsConnection) flush() {
	select {
	case c.more <- struct{}{}:
	default:
	}
}

// ask publishes and returns at once. done runs once, and does not block. With a nil done the answers go to deliver.
func (c *natsConnection) ask(subject string, data []byte, done func([]byte, error)) {
	if len(data) > c.most && done != nil {
		done(nil, fault.New(fault.RecordTooLarge, "the server takes messages of %d bytes at most", c.most).WithHint("a smaller --size"))
		return
	}
	c.mu.Lock()
	if c.waiting == nil {
		if c.mu.Unlock(); done != nil {
			done(nil, context.Cause(c.life))
		}
		return
	}
	b := append(append(append(append(c.out, "PUB "...), subject...), ' '), c.inbox...)
	if done == nil {
		b = append(b, 'd')
	} else {
		c.asked++
		c.waiting[c.asked] = done
		b = strconv.AppendUint(append(b, "a."...), c.asked, 10)
	}
	b = strconv.AppendInt(append(b, ' '), int64(len(data)), 10)
	c.out = append(append(append(b, nats.LineEnd...), data...), nats.LineEnd...)
	c.mu.Unlock()
	c.flush()
}

// Close ends the connection.
func (c *natsConnection) Close() {
	c.fail(errClientClosed)
	c.jobs.Wait()
}
