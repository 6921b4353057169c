package restproxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// How long a poll waits for a record. The minimum leaves time for a fetch from another node.
const (
	minPollWait     = 100 * time.Millisecond
	defaultPollWait = time.Second
	maxPollWait     = time.Minute
	// joinWait is the extra time that a poll without a timeout gives a new member to join its group.
	joinWait = 5 * time.Second
)

// maxResponseBytes bounds the keys and values of one response, except for its first record.
const maxResponseBytes = 4 << 20

func (c *call) records() error {
	if err := c.Throttle(router.Fetch); err != nil {
		return err
	}
	if err := c.mayPoll(); err != nil {
		return err
	}
	ms, err := c.number("timeout", -1)
	if err != nil {
		return err
	}
	most, err := c.number("max_bytes", -1)
	if err != nil {
		return err
	}
	if most <= 0 || most > maxResponseBytes {
		most = maxResponseBytes
	}
	if c.Memory().Contended() {
		most = min(most, unsent.Small)
	}
	return c.p.Instances.use(c.Context(), c.instanceName(), false, func(in *instance) error {
		if named := formatsIn(strings.Join(c.Header.Values("Accept"), ",")); len(named) > 0 && !slices.Contains(named, in.format) {
			return refuse(wrongFormat, "the instance has the format %s; accept %s", in.format, in.format.mediaType())
		}
		if err := c.Port.Authorize(c.Who, access.Read, in.resource()); err != nil {
			return err
		}
		if !in.subscribed() && len(in.assigned) == 0 {
			return refuse(illegalState, "the instance has nothing to read; POST its subscription or its assignments first")
		}
		if err := c.awaitRecords(in, ms, int(most)); err != nil {
			return err
		}
		answer, n, err := c.encodeRecords(in, int(most))
		if err == nil {
			c.Count(router.Fetch, len(answer))
			c.send(in, answer, n)
		}
		return err
	})
}

// mayPoll rejects requests that would advance offsets without the caller seeing the records. It reads the body, or the server
// would not notice a disconnect.
func (c *call) mayPoll() error {
	if c.Method == http.MethodHead {
		c.Writer.Header().Set("Allow", http.MethodGet)
		return refuse(wrongMethod, "records are read by GET")
	}
	change := *c.Request
	change.Method = http.MethodPost
	if new(http.CrossOriginProtection).Check(&change) != nil {
		return refuse(denied, "a page of another origin may not take records; send the request from its server, or use curl")
	}
	_, err := c.Bytes()
	c.ReleaseAll() // the poll may wait for a minute
	return err
}

// awaitRecords fills the queue. A client that polls again has received the previous response.
func (c *call) awaitRecords(in *instance, ms int64, bytes int) error {
	was := in.member
	if err := in.read(c); err != nil {
		return err
	}
	in.commitDone(c.Context())
	ctx, cancel := c.p.Instances.wait(c.Context(), in)
	defer cancel()
	wait := pollWait(ms, in.wait)
	if in.member != nil && in.member != was && ms < 0 {
		wait += joinWait
	}
	ctx, cancel = context.WithTimeout(ctx, wait)
	defer cancel()
	if in.source == nil { // its pattern matches no topic
		<-ctx.Done()
		return nil
	}
	err := in.fill(ctx, bytes)
	if fault.CodeOf(err) == fault.AuthenticationFailed {
		return nil // its credentials expired during the wait; the next poll brings its own
	}
	return err
}

// encodeRecords encodes the first n records of the queue as JSON. It stops before a record that cannot be returned, or fails if that
// is the first.
func (c *call) encodeRecords(in *instance, most int) (answer []byte, n int, err error) {
	s, size := c.schemas(), 0
	answer = append(answer, '[')
	for i, r := range in.queue {
		size += len(r.Key) + len(r.Value)
		if i > 0 && (size > most || len(answer) > 2*maxResponseBytes) {
			break
		}
		var key, value json.RawMessage
		if i == 0 || r.Topic != in.queue[i-1].Topic {
			err = c.mayRead(r.Topic) // they were fetched with older credentials, under older ACLs
		}
		if err == nil {
			key, value, err = s.texts(c.Context(), in.format, r)
		}
		if err != nil && i == 0 {
			return nil, 0, err
		}
		if err != nil {
			break
		}
		n++
		if i > 0 {
			answer = append(answer, ',')
		}
		answer = fmt.Appendf(answer, `{"topic":%s,"key":%s,"value":%s,"partition":%d,"offset":%d}`,
			router.AppendJSON(nil, r.Topic), key, value, r.Partition, r.Offset)
	}
	return append(answer, "]\n"...), n, nil
}

func (s *schemas) texts(ctx context.Context, f format, r client.Record) (key, value json.RawMessage, err error) {
	part := "key"
	if key, err = s.text(ctx, f, r.Key); err == nil {
		part = "value"
		value, err = s.text(ctx, f, r.Value)
	}
	if e, ok := errors.AsType[*apiError](err); ok && e.Code == invalidPayload {
		err = refuse(failed, "the %s at offset %d of %s/%d cannot be read in the format %s: %v; POST positions with the offset %d to "+
			"skip it, or read it in the format binary", part, r.Offset, r.Topic, r.Partition, f, e, r.Offset+1)
	}
	return key, value, err
}

// send writes the response with the first n records of the queue, and removes them if the write to a connected client succeeded.
func (c *call) send(in *instance, answer []byte, n int) {
	if c.Context().Err() != nil {
		answer, n = []byte("[]\n"), 0 // for a client that has only half-closed the connection
	}
	c.Writer.Header().Set("Content-Type", in.format.mediaType())
	c.Writer.Header().Set("Content-Length", strconv.Itoa(len(answer)))
	control := http.NewResponseController(c.Writer)
	c.p.Instances.send(in, control, func() {
		if _, err := c.Writer.Write(answer); err == nil && control.Flush() == nil {
			in.sent(n)
		}
	})
}
