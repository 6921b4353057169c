package rest

import (
	"bytes"
	"io"
	"net/http"
)

// InProcess serves the routes to a client of HTTP in the same process, without a connection.
func InProcess(o Options) http.RoundTripper {
	mux := http.NewServeMux()
	Mount(mux, o)
	return inProcess{mux}
}

type inProcess struct{ routes http.Handler }

// RoundTrip implements http.RoundTripper.
func (p inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	a := &answer{header: http.Header{}, status: http.StatusOK}
	p.routes.ServeHTTP(a, r)
	return &http.Response{StatusCode: a.status, Header: a.header, Body: io.NopCloser(&a.Buffer), Request: r}, r.Body.Close()
}

type answer struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) { a.status = status }
