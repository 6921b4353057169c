package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/fault"
)

//go:embed page
var page embed.FS

const index = "index.html"

const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
	"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Package mime uses the system's table, which sometimes lists JavaScript as plain text.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
}

// file is one file of the page, ready to be sent.
type file struct {
	plain, packed []byte
	tag           string
}

// files are compressed on the first request.
var files = sync.OnceValue(func() map[string]file {
	entries, _ := page.ReadDir("page") // it is embedded
	all := make(map[string]file, len(entries))
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	for _, e := range entries {
		plain, _ := page.ReadFile("page/" + e.Name()) // likewise
		packed.Reset()
		packer.Reset(&packed)
		_, _ = packer.Write(plain) // to memory
		_ = packer.Close()
		all[e.Name()] = file{plain: plain, packed: bytes.Clone(packed.Bytes()), tag: fmt.Sprintf(`W/"%.8x"`, sha256.Sum256(plain))}
	}
	return all
})

// Console serves the page to callers that Who authenticates.
type Console struct {
	// Who authenticates a request.
	Who func(http.ResponseWriter, *http.Request) (broker.Who, error)
}

// Mount adds the page's modules, style and icon to a mux.
func (c Console) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /console/{file}", func(w http.ResponseWriter, r *http.Request) {
		if name := r.PathValue("file"); name == index { // its URLs are relative to the root
			http.NotFound(w, r)
		} else {
			c.send(w, r, name)
		}
	})
}

// Front is the handler of the root: it serves the page to browsers, and passes other clients to next.
func (c Console) Front(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Accept")
		if wantsPage(r.Header.Get("Accept")) {
			c.send(w, r, index)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

// wantsPage reports whether an Accept header is a browser's. Java's HttpURLConnection lists HTML and images by default, whatever
// its program wants.
func wantsPage(accept string) bool {
	return strings.HasPrefix(accept, "text/html") && !strings.HasPrefix(accept, "text/html, image/gif")
}

func (c Console) send(w http.ResponseWriter, r *http.Request, name string) {
	header := w.Header()
	if _, err := c.Who(w, r); err != nil {
		status := fault.CodeOf(err).HTTP()
		if status == http.StatusUnauthorized {
			router.Challenge(w)
		}
		http.Error(w, err.Error(), status)
		return
	}
	f, ok := files()[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	header.Set("Content-Security-Policy", policy)
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "private, no-cache")
	header.Set("ETag", f.tag)
	header.Add("Vary", "Accept-Encoding")
	if r.Header.Get("If-None-Match") == f.tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body := f.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		header.Set("Content-Encoding", "gzip")
		body = f.packed
	}
	header.Set("Content-Type", mediaTypes[path.Ext(name)])
	header.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // fails only if the browser has disconnected
}
