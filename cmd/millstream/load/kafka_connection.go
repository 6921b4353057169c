package load

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// kafkaPatience is how long an answer may take, besides what a fetch waits for.
	kafkaPatience = 30 * time.Second
	// mostAnswerBytes is above what a fetch brings, and below the first four bytes of what HTTP and TLS answer.
	mostAnswerBytes = 256 << 20
	// mostCalls is how many requests of a connection may be unanswered before the next one waits.
	mostCalls = 1024
)

// spoken are the versions of the requests that are sent: from the first with batches as we have them to the last that names topics.
var spoken = map[kmsg.Key]struct{ least, most int16 }{
	kmsg.Produce: {3, 11}, kmsg.Fetch: {4, 12}, kmsg.ListOffsets: {1, 7}, kmsg.Metadata: {4, 12}, kmsg.InitProducerID: {0, 4},
	kmsg.CreateTopics: {0, 7}, kmsg.DeleteTopics: {0, 5}, kmsg.SASLHandshake: {1, 1}, kmsg.SASLAuthenticate: {0, 2},
}

var (
	formatter       = kmsg.NewRequestFormatter(kmsg.FormatterClientID("millstream"))
	errClientClosed = fault.New(fault.Closing, "the client was closed")
)

// kafkaConnection sends requests without waiting for the answers before them. Its first error ends it.
type kafkaConnection struct {
	address  string
	conn     net.Conn
	life     context.Context // its cause is why it has ended
	fail     context.CancelCauseFunc
	versions map[kmsg.Key]int16 // what both sides speak; set by greet
	calls    chan kafkaCall     // in the order of the wire

	writing sync.Mutex
	out     []byte
	sent    int32
}

// kafkaCall is a request that waits for its answer.
type kafkaCall struct {
	correlation int32
	deadline    time.Time
	answer      kmsg.Response
	done        func(kmsg.Response, error)
}

func newKafkaConnection(ctx context.Context, address string, conn net.Conn) *kafkaConnection {
	c := &kafkaConnection{
		address: address, conn: conn, calls: make(chan kafkaCall, mostCalls), versions: map[kmsg.Key]int16{kmsg.ApiVersions: 0},
	}
	c.life, c.fail = context.WithCancelCause(ctx)
	context.AfterFunc(c.life, func() { _ = conn.Close() })
	return c
}

// greet finds out which versions the server speaks, and logs in.
func (c *kafkaConnection) greet(ctx context.Context, login sasl.Mechanism) error {
	a, err := c.ask(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return err
	}
	for _, theirs := range a.(*kmsg.ApiVersionsResponse).ApiKeys {
		key := kmsg.Key(theirs.ApiKey)
		if ours, ok := spoken[key]; ok && theirs.MaxVersion >= ours.least && theirs.MinVersion <= ours.most {
			c.versions[key] = min(ours.most, theirs.MaxVersion)
		}
	}
	if login == nil {
		return nil
	}
	if a, err = c.ask(ctx, &kmsg.SASLHandshakeRequest{Mechanism: login.Name()}); err != nil {
		return err
	}
	if err := refusal(a.(*kmsg.SASLHandshakeResponse).ErrorCode, nil); err != nil {
		return err
	}
	return c.authenticate(ctx, login)
}

func (c *kafkaConnection) authenticate(ctx context.Context, login sasl.Mechanism) error {
	session, say, err := login.Authenticate(ctx, c.address)
	for done := false; err == nil && (!done || len(say) > 0); {
		a, broken := c.ask(ctx, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: say})
		if broken != nil {
			return broken
		}
		heard := a.(*kmsg.SASLAuthenticateResponse)
		if refused := refusal(heard.ErrorCode, heard.ErrorMessage); refused != nil || done {
			return refused
		}
		done, say, err = session.Challenge(heard.SASLAuthBytes)
	}
	if err != nil {
		return fault.New(fault.AuthenticationFailed, "login by %s: %w", login.Name(), err)
	}
	return nil
}

// ask sends a request and waits for its answer.
func (c *kafkaConnection) ask(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	var answer kmsg.Response
	answered := make(chan error, 1)
	err := c.send(q, time.Now().Add(kafkaPatience), func(a kmsg.Response, err error) {
		answer = a
		answered <- err
	})
	if err != nil {
		return nil, err
	}
	select {
	case err := <-answered:
		return answer, err
	case <-ctx.Done():
		return nil, fault.New(fault.RequestTimedOut, "no answer from %s: %w", c.address, ctx.Err())
	}
}

// send writes a request. Unless it returns an error, done runs once, by the deadline, on the goroutine that reads. With a nil done no
// answer is expected.
func (c *kafkaConnection) send(q kmsg.Request, deadline time.Time, done func(kmsg.Response, error)) error {
	version, ok := c.versions[kmsg.Key(q.Key())]
	if !ok {
		return fault.New(fault.UnsupportedVersion, "%s speaks no version of %s that this program does", c.address, kmsg.NameForKey(q.Key()))
	}
	q.SetVersion(version)
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.life.Err() != nil {
		return c.why()
	}
	c.sent++
	c.out = formatter.AppendRequest(c.out[:0], q, c.sent)
	if done != nil {
		select {
		case c.calls <- kafkaCall{c.sent, deadline, q.ResponseKind(), done}:
		case <-c.life.Done():
			return c.why()
		}
	}
	_ = c.conn.SetWriteDeadline(deadline) // the write tells
	if _, err := c.conn.Write(c.out); err != nil {
		if c.fail(unreachable(c.address, err)); done == nil {
			return c.why()
		}
	}
	return nil
}

// why is what has ended the connection.
func (c *kafkaConnection) why() error {
	if err := context.Cause(c.life); !errors.Is(err, context.Canceled) {
		return err
	}
	return errClientClosed
}

// readAnswers runs until the connection has ended and every call has been told.
func (c *kafkaConnection) readAnswers() {
	in := bufio.NewReader(c.conn)
	for c.life.Err() == nil {
		select {
		case call := <-c.calls:
			if err := c.read(in, call); err != nil {
				c.fail(unreachable(c.address, err))
				call.done(nil, c.why())
			} else {
				call.done(call.answer, nil)
			}
		case <-c.life.Done():
		}
	}
	c.writing.Lock() // nobody adds a call after this
	close(c.calls)
	c.writing.Unlock()
	for call := range c.calls {
		call.done(nil, c.why())
	}
}

func (c *kafkaConnection) read(in io.Reader, call kafkaCall) error {
	_ = c.conn.SetReadDeadline(call.deadline) // the read tells
	var head [8]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size < 4 || size > mostAnswerBytes || int32(binary.BigEndian.Uint32(head[4:])) != call.correlation {
		return errors.New("its answer is not of Kafka's protocol")
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(in, body); err != nil {
		return err
	}
	if call.answer.IsFlexible() {
		if len(body) == 0 || body[0] != 0 {
			return errors.New("its answer has tags in its header, which no version has defined")
		}
		body = body[1:]
	}
	if err := call.answer.ReadFrom(body); err != nil {
		return fmt.Errorf("read its answer to %s: %w", kmsg.NameForKey(call.answer.Key()), err)
	}
	return nil
}

func unreachable(address string, err error) error {
	return fault.New(fault.Unreachable, "connection to %s: %w", address, err)
}

// refusal turns an error of the protocol into one of the client; nil for none. One that only other servers have, and that may pass,
// counts as a lost answer: a batch goes again, under the same sequence.
func refusal(number int16, message *string) error {
	if number == 0 {
		return nil
	}
	theirs := kerr.TypedErrorForCode(number)
	code, known := fault.CodeOfKafka(number)
	if !known && theirs.Retriable {
		code = fault.Unreachable
	}
	why := theirs.Description
	if message != nil && *message != "" {
		why = *message
	}
	return fault.New(code, "%s: %s", strings.ToLower(strings.ReplaceAll(theirs.Message, "_", " ")), why)
}
