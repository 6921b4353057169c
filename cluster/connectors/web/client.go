package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

const (
	maxResponseBytes = 64 << 20
	maxHeaderBytes   = 1 << 20
	maxRedirects     = 5
	idleEach         = 64 // idle connections per host
)

// Client makes the requests of one task. It may be used concurrently.
type Client struct {
	// Grow, unless it is nil, is told the size of a response's body after each MiB of it. It may block. Its error ends the request.
	Grow func(ctx context.Context, bytes int64) error

	client  http.Client
	header  http.Header
	timeout time.Duration
}

// Response is a complete HTTP response, with any status.
type Response struct {
	Status int
	Header http.Header
	Body   []byte // owned by the caller
}

// OK reports whether the status is 2xx.
func (a Response) OK() bool { return a.Status/100 == 2 }

// New reads the settings of Keys. It does no I/O.
func New(t connect.Task) (*Client, []connect.Problem) {
	c, problems := connect.Settle(Keys(), t.Config)
	header, more := headers(c)
	problems = append(problems, more...)
	secure, more := c.TLS()
	if problems = append(problems, more...); len(problems) > 0 {
		return nil, problems
	}
	transport := &http.Transport{
		DialContext: t.Dial, TLSClientConfig: secure, TLSHandshakeTimeout: c.Duration("timeout"),
		MaxIdleConnsPerHost: idleEach, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: maxHeaderBytes,
	}
	return &Client{client: http.Client{Transport: transport, CheckRedirect: redirect}, header: header, timeout: c.Duration("timeout")}, nil
}

// Do sends a request, and blocks until the whole response has arrived. Headers from the settings replace those in header, which
// may be nil. A failure status is not an error.
func (c *Client) Do(ctx context.Context, method, address string, header http.Header, body []byte) (Response, error) {
	u, err := ParseURL(address)
	if err != nil {
		return Response{}, fmt.Errorf("the address of a request %w", err)
	}
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	a, err := c.exchange(limited, method, u, header, body)
	if err == nil {
		return a, nil
	}
	if withURL := (*url.Error)(nil); errors.As(err, &withURL) {
		err = withURL.Err
	}
	if ctx.Err() == nil && limited.Err() != nil {
		err = fmt.Errorf("no complete response within %v, which is the setting timeout", c.timeout)
	}
	return Response{}, fmt.Errorf("%s %s: %w", method, Origin(u), err)
}

func (c *Client) exchange(ctx context.Context, method string, u *url.URL, header http.Header, body []byte) (Response, error) {
	// After an early response the transport may still read the body while the caller reuses it.
	r, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(bytes.Clone(body)))
	if err != nil {
		return Response{}, err
	}
	for _, h := range []http.Header{header, c.header} {
		for name, values := range h {
			r.Header[http.CanonicalHeaderKey(name)] = values
		}
	}
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	response, err := c.client.Do(r)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = response.Body.Close() }()
	got, err := c.read(ctx, io.LimitReader(response.Body, maxResponseBytes+1))
	if err != nil {
		return Response{}, fmt.Errorf("read the response: %w", err)
	}
	if len(got) > maxResponseBytes {
		return Response{}, fmt.Errorf("the response has more than %d MiB: ask for less at a time", maxResponseBytes>>20)
	}
	return Response{Status: response.StatusCode, Header: response.Header, Body: got}, nil
}

func (c *Client) read(ctx context.Context, body io.Reader) ([]byte, error) {
	if c.Grow == nil {
		return io.ReadAll(body)
	}
	var got bytes.Buffer
	for {
		if n, err := got.ReadFrom(io.LimitReader(body, 1<<20)); err != nil || n < 1<<20 {
			return got.Bytes(), err
		}
		if err := c.Grow(ctx, int64(got.Len())); err != nil {
			return nil, err
		}
	}
}

// Close closes the idle connections. It does nothing for a nil Client.
func (c *Client) Close() {
	if c != nil {
		c.client.CloseIdleConnections()
	}
}

func redirect(r *http.Request, before []*http.Request) error {
	switch first := before[0]; {
	case Origin(r.URL) != Origin(first.URL):
		return fmt.Errorf("it redirects to %q, which is another origin: if that is right, name it in the settings", Origin(r.URL))
	case r.Method != first.Method:
		// The GET would succeed, and the unsent data would count as written.
		return fmt.Errorf("it redirects with status %d, which drops the body: name the final URL in the settings", r.Response.StatusCode)
	case len(before) > maxRedirects:
		return fmt.Errorf("it redirects more than %d times", maxRedirects)
	}
	return nil
}

// Origin returns the scheme, host and port of u, normalized. It is safe to display.
func Origin(u *url.URL) string {
	usual := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), usual)
}
