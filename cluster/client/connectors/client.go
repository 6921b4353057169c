package connectors

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/millstream-io/millstream/cluster/client/httpway"
)

const maxResponseBytes = 1 << 30

// Options configures the connection to a node. The zero value is plain HTTP without authentication.
type Options struct {
	TLS            *tls.Config // if set, an address without a scheme uses https
	User, Password string
	Token          func(context.Context) (string, error) // called before each request
}

// Client manages connectors. It is safe for concurrent use. Its methods block until they are done or ctx ends.
type Client struct{ way *httpway.Way }

// Error is an error response of the node.
type Error struct {
	Status  int    `json:"error_code"` // the HTTP status
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"` // the reason of a fault.Code, if there is one
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// New returns a client of a node's HTTP listener. addresses is "host:port" or a URL, or a comma-separated list of them. The
// client connects on first use.
func New(addresses string, o Options) *Client {
	return &Client{httpway.New(addresses, "application/json", httpway.Options{TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token})}
}

// Close closes idle connections.
func (c *Client) Close() { c.way.Close() }

// call sends a request and decodes the response. It returns the zero value if the response has no body.
func call[A any](ctx context.Context, c *Client, method, path string, body any) (answer A, err error) {
	var sent []byte
	if body != nil {
		if sent, err = json.Marshal(body); err != nil {
			return answer, err
		}
	}
	resp, err := c.way.SendOnce(ctx, method, path, sent)
	if err != nil {
		return answer, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	host := resp.Request.URL.Host
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return answer, fmt.Errorf("read the response of %s: %w", host, err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // an offset may have more digits than a float
	var refusal Error
	switch status := resp.StatusCode; {
	case len(text) == 0 && (status == http.StatusAccepted || status == http.StatusNoContent), status/100 == 2 && d.Decode(&answer) == nil:
		return answer, nil
	case json.Unmarshal(text, &refusal) == nil && refusal.Status == status:
		return answer, &refusal
	}
	return answer, fmt.Errorf("%s runs no connectors: status %d, %.200q", host, resp.StatusCode, bytes.TrimSpace(text))
}

// callNoBody is ask for a request without a response body.
func (c *Client) callNoBody(ctx context.Context, method, path string) error {
	_, err := call[struct{}](ctx, c, method, path, nil)
	return err
}
