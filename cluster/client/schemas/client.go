package schemas

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/client/httpway"
	"github.com/millstream-io/millstream/state/schema"
)

const maxResponseBytes = 1 << 30

// Options configures the connection to a registry. The zero value is plain HTTP without authentication.
type Options struct {
	TLS            *tls.Config // if set, an address without a scheme uses https
	User, Password string
	Token          func(context.Context) (string, error) // called before each request
	Transport      http.RoundTripper                     // replaces the default transport
}

// Client is a client of a schema registry. It is safe for concurrent use. Its methods block until they are done or ctx ends.
type Client struct {
	way *httpway.Way
	at  atomic.Uint64 // index of the root that is tried first
}

// New returns a client of a registry. addresses is "host:port" or a URL, or a comma-separated list of them. The client connects
// on first use.
func New(addresses string, o Options) *Client {
	return &Client{way: httpway.New(addresses, "application/vnd.schemaregistry.v1+json", httpway.Options(o))}
}

// Close closes idle connections.
func (c *Client) Close() { c.way.Close() }

// call sends a request, and fails over to the next address if there is no response. A deletion does not fail over: it may have
// succeeded, and "latest" would then mean another version.
func call[A any](ctx context.Context, c *Client, method, path string, body any) (answer A, err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return answer, err
		}
	}
	first := c.at.Load()
	for i := range uint64(len(c.way.Roots)) {
		at := (first + i) % uint64(len(c.way.Roots))
		err = c.roundTrip(ctx, method, c.way.Roots[at]+path, encoded, &answer)
		if code := schema.CodeOf(err); err == nil || code != 0 && code.Status() < http.StatusInternalServerError {
			break
		}
		c.at.Store(at + 1)
		if ctx.Err() != nil || method == http.MethodDelete && !httpway.NotSent(err) {
			break
		}
	}
	return answer, err
}

func (c *Client) roundTrip(ctx context.Context, method, url string, body []byte, answer any) error {
	resp, err := c.way.Send(ctx, method, url, body)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	host := resp.Request.URL.Host
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("read the response of %s: %w", host, err)
	}
	var refusal schema.Error
	switch {
	case resp.StatusCode == http.StatusOK && json.Unmarshal(text, answer) == nil:
		return nil
	case json.Unmarshal(text, &refusal) == nil && refusal.Code != 0:
		return &refusal
	}
	return fmt.Errorf("%s does not respond as a registry does: status %d, %.200q", host, resp.StatusCode, bytes.TrimSpace(text))
}
