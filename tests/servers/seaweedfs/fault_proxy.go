package seaweedfs

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// Fault is what a FaultProxy does to one request.
type Fault int

// The faults.
const (
	NoFault       Fault = iota
	DropRequest         // closes the connection; the server sees nothing
	DropResponse        // closes it after the server has carried out the request
	SlowDown            // responds with S3's 503
	ShortBody           // closes it after half of the response's body
	StallBody           // sends half of the response's body, and waits until the client gives up
	CorruptUpload       // flips a bit in the request's body
)

// FaultProxy is an HTTP proxy on loopback in front of an S3 server. Its methods are safe for concurrent use.
type FaultProxy struct {
	S3
	target    string
	server    *httptest.Server
	transport *http.Transport

	choose             atomic.Pointer[func(*http.Request) Fault]
	down               atomic.Bool
	delay              atomic.Int64
	requests, injected atomic.Int64
}

// Proxy starts a proxy without faults, which lasts until the test ends.
func (s S3) Proxy(t testing.TB) *FaultProxy {
	p := &FaultProxy{
		target: strings.TrimPrefix(s.Endpoint, "http://"), transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 128},
	}
	p.server = httptest.NewServer(http.HandlerFunc(p.serve))
	p.Endpoint = p.server.URL
	t.Cleanup(func() {
		p.SetDown(true)
		p.server.Close()
		p.transport.CloseIdleConnections()
	})
	return p
}

// SetFaults lets choose decide about each request; nil ends the faults. It is called concurrently.
func (p *FaultProxy) SetFaults(choose func(*http.Request) Fault) { p.choose.Store(&choose) }

// EveryNth is for SetFaults: the first request and every nth after it get the next of the faults.
func EveryNth(n int, faults ...Fault) func(*http.Request) Fault {
	var requests atomic.Int64
	return func(*http.Request) Fault {
		if i := int(requests.Add(1) - 1); i%n == 0 {
			return faults[i/n%len(faults)]
		}
		return NoFault
	}
}

// SetDelay adds a delay before each request.
func (p *FaultProxy) SetDelay(d time.Duration) { p.delay.Store(int64(d)) }

// SetDown switches the store off, which breaks the open connections and drops every request, or on again.
func (p *FaultProxy) SetDown(down bool) {
	if p.down.Store(down); down {
		p.server.CloseClientConnections()
	}
}

// Requests is how many requests have arrived.
func (p *FaultProxy) Requests() int { return int(p.requests.Load()) }

// Injected is how many of them got a fault.
func (p *FaultProxy) Injected() int { return int(p.injected.Load()) }

func (p *FaultProxy) faultFor(r *http.Request) (fault Fault) {
	p.requests.Add(1)
	if p.down.Load() {
		fault = DropRequest
	} else if choose := p.choose.Load(); choose != nil && *choose != nil {
		fault = (*choose)(r)
	}
	if fault != NoFault {
		p.injected.Add(1)
	}
	return fault
}

func (p *FaultProxy) serve(w http.ResponseWriter, r *http.Request) {
	if !p.respond(w, r, p.faultFor(r)) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_ = conn.Close()
		}
	}
}

// respond reports whether the response is complete.
func (p *FaultProxy) respond(w http.ResponseWriter, r *http.Request, fault Fault) bool {
	if backoff.Sleep(r.Context(), time.Duration(p.delay.Load())) != nil || fault == DropRequest {
		return false
	}
	upload := make([]byte, max(r.ContentLength, 0))
	if _, err := io.ReadFull(r.Body, upload); err != nil {
		return false
	}
	if fault == SlowDown {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "<Error><Code>SlowDown</Code><Message>injected by the proxy</Message></Error>")
		return true
	}
	forwarded := r.Clone(r.Context()) // keeps the Host header, which is signed
	forwarded.URL.Scheme, forwarded.URL.Host, forwarded.RequestURI = "http", p.target, ""
	if len(upload) > 0 {
		if fault == CorruptUpload {
			upload[len(upload)/2] ^= 1
		}
		forwarded.Body = io.NopCloser(bytes.NewReader(upload))
	}
	response, err := p.transport.RoundTrip(forwarded)
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	cut := fault == ShortBody || fault == StallBody
	if fault == DropResponse || cut && response.Body == http.NoBody {
		return false
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if !cut {
		_, err = io.Copy(w, response.Body)
		return err == nil
	}
	_, _ = io.CopyN(w, response.Body, response.ContentLength/2)
	_ = http.NewResponseController(w).Flush()
	if fault == StallBody {
		<-r.Context().Done()
	}
	return false
}
