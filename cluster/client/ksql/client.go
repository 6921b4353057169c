package ksql

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/millstream-io/millstream/cluster/client/httpway"
)

const maxErrorBytes = 16 << 20

// Options configures the connection to a node. The zero value is plain HTTP without authentication.
type Options struct {
	TLS            *tls.Config // if set, an address without a scheme uses https
	User, Password string
	Token          func(context.Context) (string, error) // called before each request
}

// Client sends statements. It is safe for concurrent use. Its methods block until they are done or ctx ends.
type Client struct{ way *httpway.Way }

// New returns a client of a node's HTTP listener. addresses is "host:port" or a URL, or a comma-separated list of them. The
// client connects on first use.
func New(addresses string, o Options) *Client {
	reach := httpway.Options{TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token}
	return &Client{httpway.New(addresses, "application/vnd.ksql.v1+json", reach)}
}

// Close closes idle connections.
func (c *Client) Close() { c.way.Close() }

// Execute runs statements other than SELECT and PRINT. properties has the session's settings, as made by SET, and may be nil.
func (c *Client) Execute(ctx context.Context, text string, properties map[string]string) (all []Entity, err error) {
	body, err := c.post(ctx, "/ksql", text, properties)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // it was only read
	if err := json.NewDecoder(body).Decode(&all); err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	return all, nil
}

// Row is a row of a query, with each value as JSON. A deleted row of a table has Deleted set, and only its key columns.
type Row struct {
	Columns []json.RawMessage `json:"columns"`
	Deleted bool              `json:"tombstone"`
}

// Rows receives the result of a query. An error from one of its methods ends the query.
type Rows interface {
	// Begin is called once, before any row. A push query sees everything that is written to a topic after this call.
	Begin(Header) error
	// Row receives a row, which it may retain.
	Row(Row) error
	// Flush is called when all rows received so far have been passed to Row.
	Flush() error
}

// Query runs one SELECT or PRINT. When ctx ends, the query also ends on the node.
func (c *Client) Query(ctx context.Context, text string, properties map[string]string, out Rows) (Ending, error) {
	path := "/query"
	warned, wantsWarnings := out.(interface{ Warn(Warning) }) // otherwise those of a running push query are in the Ending
	if wantsWarnings {
		path += "?warnings"
	}
	body, err := c.post(ctx, path, text, properties)
	if err != nil {
		return Ending{}, err
	}
	defer func() { _ = body.Close() }() // it was only read
	d := json.NewDecoder(flushing{body, out})
	_, err = d.Token()
	for begun := false; err == nil; {
		var part struct {
			*Ending
			Header  *Header
			Row     *Row
			Warning *Warning
			Error   *Error `json:"errorMessage"`
		}
		switch err = d.Decode(&part); {
		case err != nil:
		case part.Error != nil:
			return Ending{}, errors.Join(out.Flush(), part.Error)
		case !begun && part.Header != nil:
			begun, err = true, out.Begin(*part.Header)
		case begun && part.Row != nil:
			err = out.Row(*part.Row)
		case wantsWarnings && part.Warning != nil:
			warned.Warn(*part.Warning)
		case begun && part.Ending != nil:
			return *part.Ending, out.Flush()
		default:
			err = errors.New("it is not that of a query")
		}
	}
	return Ending{}, fmt.Errorf("read the response: %w", err)
}

// flushing is a reader that calls Rows.Flush before it waits for more input.
type flushing struct {
	in  io.Reader
	out Rows
}

// Read implements io.Reader.
func (f flushing) Read(b []byte) (int, error) {
	if err := f.out.Flush(); err != nil {
		return 0, err
	}
	return f.in.Read(b)
}

func (c *Client) post(ctx context.Context, path, text string, properties map[string]string) (io.ReadCloser, error) {
	sent, err := json.Marshal(map[string]any{"ksql": text, "streamsProperties": properties})
	if err != nil {
		return nil, err
	}
	resp, err := c.way.SendOnce(ctx, http.MethodPost, path, sent)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()                        // it was only read
	said, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBytes)) // a partial body is reported as it is
	if refusal := new(Error); json.Unmarshal(said, refusal) == nil && refusal.Code != 0 {
		return nil, refusal
	}
	return nil, fmt.Errorf("%s takes no SQL: status %d, %.200q", resp.Request.URL.Host, resp.StatusCode, bytes.TrimSpace(said))
}
