package schemas

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/state/schema"
)

const (
	maxAnswerBytes = 1 << 30
	dialTimeout    = 3 * time.Second
)

// Options say how a registry is reached. The zero value is plain HTTP without a login.
type Options struct {
	TLS            *tls.Config // also makes https of an address without a scheme
	User, Password string
	Token          func(context.Context) (string, error) // is asked before each request
	Transport      http.RoundTripper                     // in the place of connections of the client's own
}

// Client asks a registry. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Client struct {
	o     Options
	http  http.Client
	roots []string
	at    atomic.Uint64 // the root that is asked first
}

// New makes a client of the registry at an address, "host:port" or a URL, or at one of several with commas. It connects when it is
// first asked.
func New(addresses string, o Options) *Client {
	c := &Client{o: o, http: http.Client{
		Transport: o.Transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if o.Transport == nil {
		c.http.Transport = &http.Transport{
			TLSClientConfig: o.TLS, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, IdleConnTimeout: 30 * time.Second,
		}
	}
	scheme := "http://"
	if o.TLS != nil {
		scheme = "https://"
	}
	for root := range strings.SplitSeq(addresses, ",") {
		if root = strings.TrimRight(strings.TrimSpace(root), "/"); !strings.Contains(root, "://") {
			root = scheme + root
		}
		c.roots = append(c.roots, root)
	}
	return c
}

// Close ends the connections that are idle.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// ask goes on to the next address where one gives no answer. A deletion does not: it may have been done, and "latest" is another then.
func ask[A any](ctx context.Context, c *Client, method, path string, body any) (answer A, err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return answer, err
		}
	}
	first := c.at.Load()
	for i := range uint64(len(c.roots)) {
		at := (first + i) % uint64(len(c.roots))
		err = c.exchange(ctx, method, c.roots[at]+path, encoded, &answer)
		if code := schema.CodeOf(err); err == nil || code != 0 && code.Status() < http.StatusInternalServerError {
			break
		}
		c.at.Store(at + 1)
		op, _ := errors.AsType[*net.OpError](err)
		if ctx.Err() != nil || method == http.MethodDelete && (op == nil || op.Op != "dial") {
			break
		}
	}
	return answer, err
}

func (c *Client) exchange(ctx context.Context, method, url string, body []byte, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	if c.o.Token != nil {
		token, err := c.o.Token(ctx)
		if err != nil {
			return fmt.Errorf("get a token: %w", err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
	} else if c.o.User != "" {
		req.SetBasicAuth(c.o.User, c.o.Password)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return fmt.Errorf("read the answer of %s: %w", req.URL.Host, err)
	}
	var refusal schema.Error
	switch {
	case resp.StatusCode == http.StatusOK && json.Unmarshal(text, answer) == nil:
		return nil
	case json.Unmarshal(text, &refusal) == nil && refusal.Code != 0:
		return &refusal
	}
	return fmt.Errorf("%s does not answer as a registry does: status %d, %.200q", req.URL.Host, resp.StatusCode, bytes.TrimSpace(text))
}
