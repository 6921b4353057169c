//go:build integration

package oddstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// The odd responses.
const (
	errorAs200      event = "status 200 with an error"
	htmlAs200       event = "status 200 with HTML"
	slowDown        event = "status 503"
	gatewayTimeout  event = "status 504 after success"
	noResponse      event = "no response after success"
	shortPage       event = "short page"
	repeatedPage    event = "repeated page"
	falseLastPage   event = "short page that claims to be the last"
	archivedListing event = "archived object listed"
	archivedRead    event = "archived object read"
)

// What else the proxy sees.
const (
	tieredWrite  event = "tiered object written"
	tieredRead   event = "tiered object read"
	tieredDelete event = "tiered object deleted"
	backupDelete event = "backup segment deleted"
	plainUpload  event = "records uploaded in plain text"
)

// Parts of keys.
const (
	backupFolder   = "/location/"
	backupSegments = backupFolder + "data/"
	manifests      = backupFolder + "backups/"
	leases         = backupFolder + "leases/"
	tieredObjects  = "/topics/"
)

const (
	oddRequestShare = 0.1
	oddListingShare = 0.4 // listings are few, and deletions depend on them
	silence         = 200 * time.Millisecond
	leaseAge        = time.Hour
)

// proxy stands between the binary and SeaweedFS. It never changes or loses an object. It is safe for concurrent use.
type proxy struct {
	seaweedfs.S3
	seen      *tally
	target    string
	transport *http.Transport

	mu       sync.Mutex
	random   *rand.Rand
	odd      bool
	mayLie   bool    // about the end of a listing of the backups' location; no client can see through a store that always does
	script   []event // the responses to the next listings of the backups' location
	archived map[string]bool
	pages    map[string]response // short pages, by the prefix and the token that continue them
	leases   map[string]bool     // whether each has expired
	watch    func(key string)
}

type response struct {
	status int // 0 closes the connection
	header http.Header
	body   []byte
}

func newProxy(t *testing.T, server seaweedfs.S3, seed uint64, seen *tally) *proxy {
	p := &proxy{
		seen: seen, target: strings.TrimPrefix(server.Endpoint, "http://"), random: rand.New(rand.NewPCG(seed, 1)),
		transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64},
		archived:  map[string]bool{}, pages: map[string]response{}, leases: map[string]bool{},
	}
	listener := httptest.NewServer(p)
	p.Endpoint = listener.URL
	t.Cleanup(func() {
		listener.Close()
		p.transport.CloseIdleConnections()
	})
	return p
}

func (p *proxy) locked(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *proxy) setOdd(odd bool) { p.locked(func() { p.odd, p.mayLie = odd, odd }) }

// setScript decides the responses to the next listings of the backups' location, with "" for a normal one. It returns how many of the
// previous script were left.
func (p *proxy) setScript(script []event) (left int) {
	p.locked(func() { left, p.script, p.mayLie = len(p.script), script, true })
	return left
}

// setWatch has watch called for each request before its response is sent. Calls do not overlap. A listing's key is its prefix.
func (p *proxy) setWatch(watch func(key string)) { p.locked(func() { p.watch = watch }) }

// setArchived makes exactly these objects archived, each until it is written again.
func (p *proxy) setArchived(keys []string) {
	p.locked(func() {
		clear(p.archived)
		for _, key := range keys {
			p.archived[key] = true
		}
	})
}

// expireLeases makes the leases of a kind look old, which saves the five minutes that those of killed owners last.
func (p *proxy) expireLeases(kind string) {
	p.locked(func() {
		for key := range p.leases {
			if strings.Contains(key, leases+kind) {
				p.leases[key] = true
			}
		}
	})
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var out response
	if upload, err := io.ReadAll(r.Body); err == nil {
		out = p.respond(r, upload)
	}
	p.locked(func() {
		if p.watch != nil {
			p.watch(keyOf(r.URL.Path) + r.URL.Query().Get("prefix"))
		}
	})
	if out.status == 0 {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_ = conn.Close()
		}
		return
	}
	if maps.Copy(w.Header(), out.header); len(out.body) > 0 {
		w.Header().Set("Content-Length", strconv.Itoa(len(out.body)))
	}
	w.WriteHeader(out.status)
	_, _ = w.Write(out.body) // the client may have been killed
}

func keyOf(path string) string {
	_, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return key
}

func isListing(r *http.Request) bool { return r.URL.Query().Has("list-type") }

func s3Error(status int, code string) response {
	body := fmt.Appendf(nil, "<Error><Code>%s</Code><Message>injected by the proxy</Message></Error>", code)
	return response{status, http.Header{"Content-Type": {"application/xml"}}, body}
}

// choose returns the odd response for a request, or "".
func (p *proxy) choose(r *http.Request) event {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.script) > 0 && strings.Contains(r.URL.Query().Get("prefix"), backupFolder) {
		kind := p.script[0]
		p.script = p.script[1:]
		return kind
	}
	share, kinds := oddRequestShare, []event{errorAs200, htmlAs200, slowDown, gatewayTimeout, noResponse}
	if r.URL.Query().Has("continuation-token") {
		share, kinds = oddListingShare, append(kinds, shortPage, falseLastPage, repeatedPage, repeatedPage, repeatedPage, repeatedPage)
	} else if isListing(r) {
		share, kinds = oddListingShare, append(kinds, shortPage, shortPage, shortPage, shortPage, falseLastPage, falseLastPage)
	}
	if !p.odd || p.random.Float64() >= share {
		return ""
	}
	return kinds[p.random.IntN(len(kinds))]
}

func (p *proxy) respond(r *http.Request, upload []byte) (out response) {
	kind := p.choose(r)
	switch kind {
	case errorAs200:
		out = s3Error(http.StatusOK, "InternalError")
	case htmlAs200: // with the headers of a static file, and longer than most objects
		out = response{http.StatusOK, http.Header{
			"Content-Type": {"text/html"}, "Etag": {`"5f3a-1c"`}, "Last-Modified": {time.Now().UTC().Format(http.TimeFormat)},
		}, []byte("<html><body>" + strings.Repeat("<p>Down for maintenance</p>", 1000) + "</body></html>")}
	case slowDown:
		out = s3Error(http.StatusServiceUnavailable, "SlowDown")
	case gatewayTimeout, noResponse:
		if out = p.forward(r, upload); out.status/100 != 2 {
			return out
		}
		if out = (response{status: http.StatusGatewayTimeout}); kind == noResponse {
			_ = backoff.Sleep(r.Context(), silence) // or until the client has gone
			out = response{}
		}
	default:
		if out = p.forward(r, upload); isListing(r) && out.status == http.StatusOK {
			return p.rewriteListing(r.URL.Query(), out, kind)
		}
		return out
	}
	p.seen.add(kind)
	return out
}

// forward has SeaweedFS carry out a request, unless it reads an archived object.
func (p *proxy) forward(r *http.Request, upload []byte) response {
	key := keyOf(r.URL.Path)
	source, _ := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
	var archived, archivedSource, expired bool
	p.locked(func() {
		if r.Method == http.MethodPut && strings.Contains(key, leases) {
			p.leases[key] = false
		}
		archived, archivedSource, expired = p.archived[key], p.archived[keyOf(source)], p.leases[key]
	})
	if archivedSource || archived && r.Method == http.MethodGet {
		p.seen.add(archivedRead)
		return s3Error(http.StatusForbidden, "InvalidObjectState")
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit) // a store finishes the request of a killed client
	defer cancel()
	forwarded := r.Clone(ctx) // keeps the Host header, which is signed
	forwarded.URL.Scheme, forwarded.URL.Host, forwarded.RequestURI, forwarded.Body = "http", p.target, "", http.NoBody
	if len(upload) > 0 {
		forwarded.Body = io.NopCloser(bytes.NewReader(upload))
	}
	in, err := p.transport.RoundTrip(forwarded)
	if err != nil {
		return response{}
	}
	defer func() { _ = in.Body.Close() }()
	body, err := io.ReadAll(in.Body)
	if err != nil {
		return response{}
	}
	if archived && r.Method == http.MethodHead {
		in.Header.Set("X-Amz-Storage-Class", "GLACIER")
	}
	if modified, err := http.ParseTime(in.Header.Get("Last-Modified")); err == nil && expired {
		in.Header.Set("Last-Modified", modified.Add(-leaseAge).Format(http.TimeFormat))
	}
	if in.StatusCode/100 == 2 {
		p.noteSuccess(r.Method, key, upload)
	}
	return response{in.StatusCode, in.Header, body}
}

func (p *proxy) noteSuccess(method, key string, upload []byte) {
	if method == http.MethodPut || method == http.MethodDelete {
		p.locked(func() { delete(p.archived, key) })
	}
	if bytes.Contains(upload, []byte(marker)) {
		p.seen.add(plainUpload)
	}
	switch tiered := strings.Contains(key, tieredObjects); {
	case tiered && method == http.MethodPut:
		p.seen.add(tieredWrite)
	case tiered && method == http.MethodGet:
		p.seen.add(tieredRead)
	case tiered && method == http.MethodDelete:
		p.seen.add(tieredDelete)
	case strings.Contains(key, backupSegments) && method == http.MethodDelete:
		p.seen.add(backupDelete)
	}
}
