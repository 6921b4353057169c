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

const maxRefusalBytes = 16 << 20

// Options say how a member is reached. The zero value is plain HTTP without a login.
type Options struct {
	TLS            *tls.Config // also makes https of an address without a scheme
	User, Password string
	Token          func(context.Context) (string, error) // is asked before each request
}

// Client sends statements. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Client struct{ way *httpway.Way }

// New makes a client of the HTTP door at an address, "host:port" or a URL, or at one of several with commas. It connects when it is
// first asked.
func New(addresses string, o Options) *Client {
	reach := httpway.Options{TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token}
	return &Client{httpway.New(addresses, "application/vnd.ksql.v1+json", reach)}
}

// Close ends the connections that are idle.
func (c *Client) Close() { c.way.Close() }

// Execute runs statements of which none is a SELECT or a PRINT. properties are what SET would say, and may be nil.
func (c *Client) Execute(ctx context.Context, text string, properties map[string]string) (all []Entity, err error) {
	body, err := c.post(ctx, "/ksql", text, properties)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // it was only read
	if err := json.NewDecoder(body).Decode(&all); err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	return all, nil
}

// Row is a row of a query, each value as JSON. A row of a table that is gone is Deleted, and has its key columns only.
type Row struct {
	Columns []json.RawMessage `json:"columns"`
	Deleted bool              `json:"tombstone"`
}

// Rows takes the answer to a query. An error of a method ends the query.
type Rows interface {
	// Begin is called once, first. What is written to a topic after that is seen by a push query.
	Begin(Header) error
	// Row takes a row, which it may keep.
	Row(Row) error
	// Flush says that all rows that have come were handed on.
	Flush() error
}

// Query runs one SELECT or PRINT. The end of ctx ends it on the member too.
func (c *Client) Query(ctx context.Context, text string, properties map[string]string, out Rows) (Ending, error) {
	body, err := c.post(ctx, "/query", text, properties)
	if err != nil {
		return Ending{}, err
	}
	defer func() { _ = body.Close() }() // it was only read
	d := json.NewDecoder(flushing{body, out})
	_, err = d.Token()
	for begun := false; err == nil; {
		var part struct {
			*Ending
			Header *Header
			Row    *Row
			Error  *Error `json:"errorMessage"`
		}
		switch err = d.Decode(&part); {
		case err != nil:
		case part.Error != nil:
			return Ending{}, errors.Join(out.Flush(), part.Error)
		case !begun && part.Header != nil:
			begun, err = true, out.Begin(*part.Header)
		case begun && part.Row != nil:
			err = out.Row(*part.Row)
		case begun && part.Ending != nil:
			return *part.Ending, out.Flush()
		default:
			err = errors.New("it is not that of a query")
		}
	}
	return Ending{}, fmt.Errorf("read the answer: %w", err)
}

// flushing tells before it waits for more.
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
	defer func() { _ = resp.Body.Close() }()                          // it was only read
	said, _ := io.ReadAll(io.LimitReader(resp.Body, maxRefusalBytes)) // a part of it is told as it is
	if refusal := new(Error); json.Unmarshal(said, refusal) == nil && refusal.Code != 0 {
		return nil, refusal
	}
	return nil, fmt.Errorf("%s takes no SQL: status %d, %.200q", resp.Request.URL.Host, resp.StatusCode, bytes.TrimSpace(said))
}
