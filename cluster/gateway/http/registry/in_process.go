package registry

import (
	"bytes"
	"io"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
)

// InProcess serves the routes to an HTTP client in the same process, without a connection.
func InProcess(gate *router.Gate, port broker.Port, o Options) http.RoundTripper {
	mux := http.NewServeMux()
	Mount(router.New(mux, router.Options{Gate: gate, Port: func() broker.Port { return port }}), o)
	return inProcess{mux}
}

type inProcess struct{ routes http.Handler }

// RoundTrip implements http.RoundTripper.
func (p inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody
	}
	a := &response{header: http.Header{}, status: http.StatusOK}
	p.routes.ServeHTTP(a, r)
	return &http.Response{StatusCode: a.status, Header: a.header, Body: io.NopCloser(&a.Buffer), Request: r}, r.Body.Close()
}

type response struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (a *response) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *response) WriteHeader(status int) { a.status = status }
