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

const maxAnswerBytes = 1 << 30

// Options say how a registry is reached. The zero value is plain HTTP without a login.
type Options struct {
	TLS            *tls.Config // also makes https of an address without a scheme
	User, Password string
	Token          func(context.Context) (string, error) // is asked before each request
	Transport      http.RoundTripper                     // in the place of connections of the client's own
}

// Client asks a registry. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Client struct {
	way *httpway.Way
	at  atomic.Uint64 // the root that is asked first
}

// New makes a client of the registry at an address, "host:port" or a URL, or at one of several with commas. It connects when it is
// first asked.
func New(addresses string, o Options) *Client {
	return &Client{way: httpway.New(addresses, "application/vnd.schemaregistry.v1+json", httpway.Options(o))}
}

// Close ends the connections that are idle.
func (c *Client) Close() { c.way.Close() }

// ask goes on to the next address where one gives no answer. A deletion does not: it may have been done, and "latest" is another then.
func ask[A any](ctx context.Context, c *Client, method, path string, body any) (answer A, err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return answer, err
		}
	}
	first := c.at.Load()
	for i := range uint64(len(c.way.Roots)) {
		at := (first + i) % uint64(len(c.way.Roots))
		err = c.exchange(ctx, method, c.way.Roots[at]+path, encoded, &answer)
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

func (c *Client) exchange(ctx context.Context, method, url string, body []byte, answer any) error {
	resp, err := c.way.Send(ctx, method, url, body)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	host := resp.Request.URL.Host
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return fmt.Errorf("read the answer of %s: %w", host, err)
	}
	var refusal schema.Error
	switch {
	case resp.StatusCode == http.StatusOK && json.Unmarshal(text, answer) == nil:
		return nil
	case json.Unmarshal(text, &refusal) == nil && refusal.Code != 0:
		return &refusal
	}
	return fmt.Errorf("%s does not answer as a registry does: status %d, %.200q", host, resp.StatusCode, bytes.TrimSpace(text))
}
