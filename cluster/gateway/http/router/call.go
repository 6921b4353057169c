package router

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// The media types of responses.
const (
	JSONType   = "application/json"
	LinesType  = "application/x-ndjson"
	EventsType = "text/event-stream"
)

// Call is one request. Its context ends after the timeout of its set, unless it has become a Stream.
type Call struct {
	*http.Request
	*Caller
	// Writer is for the response's headers, and for a response that is not JSON.
	Writer http.ResponseWriter
	// Port is the guarded port. It is nil in Set.Refuse for a request that was not admitted.
	Port broker.Port
	// Out writes the response in a set that is Streaming, and is nil in others.
	Out *StreamWriter

	d          *Router
	noDeadline *http.Request // with the context that has no deadline
	set        *Set
	cancel     context.CancelFunc
	produces   bool // the body counts for the quota
	stream     *Stream
	transfer   *transfer
	body       bodyMemory
}

// startTimeout restarts the timeouts of the context and of the response. A route may still use the earlier context.
func (c *Call) startTimeout() {
	earlier := c.cancel
	ctx, cancel := context.WithTimeout(c.noDeadline.Context(), c.set.Timeout)
	c.Request, c.cancel = c.WithContext(ctx), func() {
		cancel()
		earlier()
	}
	// This fails only on a closed connection, where writing the response fails too.
	_ = http.NewResponseController(c.Writer).SetWriteDeadline(time.Now().Add(c.set.Timeout + c.set.WriteGrace))
}

// Cause replaces an error without a fault code by the cause of the call's context, if that has ended: the error most likely
// follows from it.
func (c *Call) Cause(err error) error {
	if c.Context().Err() != nil && fault.CodeOf(err) == fault.Unknown {
		return context.Cause(c.Context())
	}
	return err
}

// Need returns an error unless the caller may do op on the cluster.
func (c *Call) Need(op access.Operation) error {
	return c.Port.Authorize(c.Who, op, access.Resource{Kind: access.Cluster, Name: access.ClusterName})
}

// Flag reports whether the query has a parameter without a value, or with one other than 0 and false (in any case).
func (c *Call) Flag(name string) bool {
	v, ok := c.URL.Query()[name]
	return ok && !strings.EqualFold(v[0], "false") && v[0] != "0"
}

// JSON sends a whole response, as application/json unless Content-Type is set. A route returns its result: that is an error
// only if there is no memory for the response to a GET, which can be repeated.
func (c *Call) JSON(status int, v any) error {
	b := append(AppendJSON(nil, v), '\n')
	if c.Method == http.MethodGet && status == http.StatusOK && len(b) > budget.Allowance {
		if !c.Memory().Admit(int64(len(b))) {
			c.Writer.Header().Set("Retry-After", "1")
			return errResponsesFull
		}
		c.Memory().Give(int64(len(b))) // Write charges it again
	}
	if h := c.Writer.Header(); h.Get("Content-Type") == "" {
		h.Set("Content-Type", JSONType)
	}
	c.Writer.WriteHeader(status)
	_, _ = c.Writer.Write(b) // the client has disconnected
	return nil
}

// Done responds with 204. It returns nil, for a route to return.
func (c *Call) Done() error {
	c.Writer.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *Call) release() {
	defer c.cancel()
	c.ReleaseAll()
	if c.stream != nil {
		c.stream.close()
		c.d.streams.Add(-1)
	}
}

// Error is the body of an error response.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

type failure struct {
	Error Error `json:"error"`
}

// StatusOf returns the HTTP status and the body for an error.
func StatusOf(err error) (status int, e Error) {
	if fault.CodeOf(err) == fault.Unknown && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		err = fault.New(fault.RequestTimedOut, "the request timed out, and a change may have been made").
			WithHint("retry, and see `millstream cluster health`")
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

// Challenge sets the WWW-Authenticate headers of a 401.
func Challenge(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Basic realm="millstream", charset="UTF-8"`)
	w.Header().Add("WWW-Authenticate", `Bearer realm="millstream"`)
}
