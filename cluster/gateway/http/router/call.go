package router

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// The types of answers.
const (
	JSONType   = "application/json"
	LinesType  = "application/x-ndjson"
	EventsType = "text/event-stream"
)

// Call is one request. Its context ends after the patience of its set, unless it has become a Stream.
type Call struct {
	*http.Request
	*Guest
	// Writer is for the headers of the answer, and for an answer that is no JSON.
	Writer http.ResponseWriter
	// Port is the guarded one. It is nil in Set.Refuse for a request that was not let in.
	Port broker.Port
	// Out writes the response in a set that is Streaming, and is nil in others.
	Out *StreamWriter

	d         *Router
	unhurried *http.Request // with the context that has no deadline
	set       *Set
	giveUp    context.CancelFunc
	produces  bool // the body counts for the quota
	stream    *Stream
}

// beginPatience has the deadlines of the context and of the answer count from now.
func (c *Call) beginPatience() {
	c.giveUp()
	ctx, giveUp := context.WithTimeout(c.unhurried.Context(), c.set.Patience)
	c.Request, c.giveUp = c.WithContext(ctx), giveUp
	// A connection that takes no deadline is closed, which the answer finds out.
	_ = http.NewResponseController(c.Writer).SetWriteDeadline(time.Now().Add(c.set.Patience + c.set.WriteGrace))
}

// Cause returns why the call's context ended in place of an error without a fault code, which is then most likely a consequence.
func (c *Call) Cause(err error) error {
	if c.Context().Err() != nil && fault.CodeOf(err) == fault.Unknown {
		return context.Cause(c.Context())
	}
	return err
}

// Need says why who asks may not do something to the cluster.
func (c *Call) Need(op access.Operation) error {
	return c.Port.Authorize(c.Who, op, access.Resource{Kind: access.Cluster, Name: access.ClusterName})
}

// Flag reports whether the query has a name alone, or with a value other than 0 and false, in any case.
func (c *Call) Flag(name string) bool {
	v, ok := c.URL.Query()[name]
	return ok && !strings.EqualFold(v[0], "false") && v[0] != "0"
}

// JSON is the whole answer, of the type application/json unless the header has one. It returns nil, for a route to return.
func (c *Call) JSON(status int, v any) error {
	if h := c.Writer.Header(); h.Get("Content-Type") == "" {
		h.Set("Content-Type", JSONType)
	}
	c.Writer.WriteHeader(status)
	_, _ = c.Writer.Write(append(AppendJSON(nil, v), '\n')) // the client has gone
	return nil
}

// Done answers 204. It returns nil, for a route to return.
func (c *Call) Done() error {
	c.Writer.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *Call) release() {
	defer c.giveUp()
	c.ReleaseAll()
	if c.stream != nil {
		c.stream.close()
		c.d.streams.Add(-1)
	}
}

// Error is a refusal as clients get it.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

type failure struct {
	Error Error `json:"error"`
}

// Refusal is the HTTP status and the words for an error.
func Refusal(err error) (status int, e Error) {
	if fault.CodeOf(err) == fault.Unknown && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		err = fault.New(fault.RequestTimedOut, "there was no answer in time, and a change may have been made").
			WithHint("ask again, and see `millstream cluster health`")
	}
	code := fault.CodeOf(err)
	e = Error{Code: code.Reason(), Message: err.Error()}
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Hint != "" {
		if n := len(e.Message) - len("; "+f.Hint); n >= 0 && e.Message[n:] == "; "+f.Hint {
			e.Message, e.Hint = e.Message[:n], f.Hint
		}
	}
	return code.HTTP(), e
}

// AskForLogin sets the headers that belong to a 401.
func AskForLogin(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Basic realm="millstream", charset="UTF-8"`)
	w.Header().Add("WWW-Authenticate", `Bearer realm="millstream"`)
}
