package s3client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	maxResponseBytes = 32 << 20 // of every response but an object
	maxIdleConns     = 128      // read-ahead has many requests in flight
)

// Options describe the connection to a server.
type Options struct {
	Address     string      // host, or host:port
	TLS         *tls.Config // nil means plain HTTP
	Region      string
	Lookup      minio.BucketLookupType
	Credentials *credentials.Credentials
	Dial        func(ctx context.Context, network, address string) (net.Conn, error)
	Proxy       func(*http.Request) (*url.URL, error) // nil means none

	// StallTimeout fails a request after that long without traffic in either direction.
	StallTimeout time.Duration
}

// Client is a client with connections of its own. The zero value can be closed.
type Client struct {
	minio.Core
	transport *http.Transport
}

// New returns a client. It sends nothing.
func New(o Options) (Client, error) {
	transport := &http.Transport{
		TLSClientConfig: o.TLS, Proxy: o.Proxy, DisableCompression: true, MaxResponseHeaderBytes: 1 << 20,
		IdleConnTimeout: o.StallTimeout / 2, MaxIdleConnsPerHost: maxIdleConns,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := o.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return stallConn{conn, o.StallTimeout}, nil
		},
	}
	defaultPort := ":80"
	if o.TLS != nil {
		defaultPort = ":443"
	}
	client, err := minio.New(strings.TrimSuffix(o.Address, defaultPort), &minio.Options{
		Creds: o.Credentials, Secure: o.TLS != nil, Transport: checked{transport}, Region: o.Region, BucketLookup: o.Lookup, MaxRetries: 1,
	})
	if err != nil {
		return Client{}, err
	}
	client.SetS3EnableDualstack(false) // otherwise it would connect to another host than the configured one
	return Client{minio.Core{Client: client}, transport}, nil
}

// Close ends the idle connections.
func (c Client) Close() error {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
	return nil
}

// Response returns the server's error response in err, or the zero value.
func Response(err error) minio.ErrorResponse {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response
}

// stallConn extends its deadline with every read and write.
type stallConn struct {
	net.Conn
	timeout time.Duration
}

func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // if it is closed, the call fails
	return c.Conn.Read(p)
}

func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}
