package httpway

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

const dialTimeout = 3 * time.Second

// Options configures the connection to a listener. The zero value is plain HTTP without authentication.
type Options struct {
	TLS            *tls.Config // if set, an address without a scheme uses https
	User, Password string
	Token          func(context.Context) (string, error) // called before each request
	Transport      http.RoundTripper                     // replaces the default transport
}

// Way is an HTTP client for a list of addresses. It is safe for concurrent use.
type Way struct {
	// Roots are the addresses as URLs, without a slash at the end. There is at least one.
	Roots []string

	o           Options
	http        http.Client
	contentType string
}

// New returns a Way that sends bodies of one content type. addresses is "host:port" or a URL, or a comma-separated list of them.
// New does not connect.
func New(addresses, contentType string, o Options) *Way {
	w := &Way{o: o, contentType: contentType, http: http.Client{
		Transport: o.Transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if o.Transport == nil {
		w.http.Transport = &http.Transport{
			TLSClientConfig: o.TLS, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, IdleConnTimeout: 30 * time.Second,
		}
	}
	scheme := "http://"
	if o.TLS != nil {
		scheme = "https://"
	}
	for root := range strings.SplitSeq(addresses, ",") {
		root = strings.TrimRight(strings.TrimSpace(root), "/")
		if !strings.Contains(root, "://") {
			root = scheme + root
		}
		w.Roots = append(w.Roots, root)
	}
	return w
}

// Close closes idle connections.
func (w *Way) Close() { w.http.CloseIdleConnections() }

// Send blocks until the response headers arrive. The caller closes the body.
func (w *Way) Send(ctx context.Context, method, url string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", w.contentType)
	switch {
	case w.o.Token != nil:
		token, err := w.o.Token(ctx)
		if err != nil {
			return nil, fmt.Errorf("get a token: %w", err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
	case w.o.User != "":
		req.SetBasicAuth(w.o.User, w.o.Password)
	}
	return w.http.Do(req)
}

// SendOnce is Send to a path on the first of the roots that accepts a connection.
func (w *Way) SendOnce(ctx context.Context, method, path string, body []byte) (resp *http.Response, err error) {
	for _, root := range w.Roots {
		if resp, err = w.Send(ctx, method, root+path, body); !NotSent(err) {
			break
		}
	}
	return resp, err
}

// NotSent reports whether an error of Send says that no connection was made.
func NotSent(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}
