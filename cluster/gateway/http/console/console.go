package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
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
	".txt": "text/plain; charset=utf-8",
}

// file is one file of the page, ready to be sent.
type file struct {
	plain, packed []byte
	tag           string
}

// files has the files by their path in the folder. Each is compressed on its first request, so that the first page does not wait
// for the libraries.
var files = sync.OnceValue(func() map[string]func() file {
	all := map[string]func() file{}
	_ = fs.WalkDir(page, "page", func(name string, entry fs.DirEntry, _ error) error { // it is embedded
		if !entry.IsDir() {
			all[strings.TrimPrefix(name, "page/")] = sync.OnceValue(func() file { return compress(name) })
		}
		return nil
	})
	return all
})

func compress(name string) file {
	plain, _ := page.ReadFile(name) // it is embedded
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, _ = packer.Write(plain) // to memory
	_ = packer.Close()
	return file{plain: plain, packed: packed.Bytes(), tag: fmt.Sprintf(`W/"%.8x"`, sha256.Sum256(plain))}
}

// Console serves the page to callers that Who authenticates.
type Console struct {
	// Who authenticates a request.
	Who func(http.ResponseWriter, *http.Request) (broker.Who, error)
}

// Mount adds the page's modules, libraries, styles and icon to a mux.
func (c Console) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /console/lib/{file}", func(w http.ResponseWriter, r *http.Request) { c.send(w, r, "lib/"+r.PathValue("file")) })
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
	load, ok := files()[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	f := load()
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
