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

const maxAnswerBytes = 1 << 30

// Options say how a member is reached. The zero value is plain HTTP without a login.
type Options struct {
	TLS            *tls.Config // also makes https of an address without a scheme
	User, Password string
	Token          func(context.Context) (string, error) // is asked before each request
}

// Client manages connectors. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Client struct{ way *httpway.Way }

// Error is a refusal.
type Error struct {
	Status  int    `json:"error_code"` // of HTTP
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"` // that of a fault.Code, where there is one
}

// Error is the message.
func (e *Error) Error() string { return e.Message }

// New makes a client of the HTTP door at an address, "host:port" or a URL, or at one of several with commas. It connects when it is
// first asked.
func New(addresses string, o Options) *Client {
	return &Client{httpway.New(addresses, "application/json", httpway.Options{TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token})}
}

// Close ends the connections that are idle.
func (c *Client) Close() { c.way.Close() }

// ask answers with the zero value where the member sends no body.
func ask[A any](ctx context.Context, c *Client, method, path string, body any) (answer A, err error) {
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
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return answer, fmt.Errorf("read the answer of %s: %w", host, err)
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

// tell is ask for what has no answer.
func (c *Client) tell(ctx context.Context, method, path string) error {
	_, err := ask[struct{}](ctx, c, method, path, nil)
	return err
}
