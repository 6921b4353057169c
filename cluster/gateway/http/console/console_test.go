package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// ask puts a request to a console that lets in whoever names no user.
func ask(path string, headers ...string) *httptest.ResponseRecorder {
	c := Console{Who: func(_ http.ResponseWriter, r *http.Request) (broker.Who, error) {
		if r.Header.Get("Authorization") != "" {
			return broker.Who{}, fault.New(fault.AuthenticationFailed, "no such user")
		}
		return broker.Who{}, nil
	}}
	mux, w, r := http.NewServeMux(), httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	c.Mount(mux)
	mux.Handle("GET /{$}", c.Front(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") })))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	mux.ServeHTTP(w, r)
	return w
}

// Goal: browsers get the page at the root, and programs what they got before. Method: the Accept headers of real ones.
func TestRootIsThePageForBrowsersOnly(t *testing.T) {
	for accept, page := range map[string]bool{
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8": true,
		"text/html":                   true,
		"":                            false,
		"*/*":                         false,
		"application/json, text/html": false,
		"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2": false,
		"text/html, image/gif, image/jpeg, */*; q=0.2":         false,
	} {
		w := ask("/", "Accept", accept)
		if strings.HasPrefix(w.Body.String(), "<!doctype html>") != page || (w.Header().Get("Content-Security-Policy") == policy) != page {
			t.Errorf("Accept %q: %v %.30q", accept, w.Header(), w.Body)
		}
	}
}

// Goal: each file is sent compressed and with its type, and is not sent twice. Method: ask for every file.
func TestFilesAreCompressedAndKept(t *testing.T) {
	for name, f := range files() {
		path := "/console/" + name
		if name == index {
			path = "/"
		}
		w := ask(path, "Accept", "text/html", "Accept-Encoding", "gzip, br")
		packed, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if plain, err := io.ReadAll(packed); err != nil || !bytes.Equal(plain, f().plain) || w.Header().Get("Content-Type") == "" {
			t.Errorf("%s: %d of %d bytes, %v, %v", name, len(plain), len(f().plain), w.Header(), err)
		}
		if again := ask(path, "Accept", "text/html", "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusNotModified {
			t.Errorf("%s is sent again: %d", name, again.Code)
		}
	}
}

// Goal: nothing is served but the page's files, and those only to who is let in. Method: one request each.
func TestRefusals(t *testing.T) {
	for _, path := range []string{"/console/none.js", "/console/index.html", "/console/..%2Fconsole.go"} {
		if w := ask(path); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
	for _, path := range []string{"/", "/console/main.js"} {
		w := ask(path, "Accept", "text/html", "Authorization", "Basic eDp5")
		if w.Code != http.StatusUnauthorized || !strings.HasPrefix(w.Header().Get("WWW-Authenticate"), "Basic") {
			t.Errorf("%s: %d %v", path, w.Code, w.Header())
		}
	}
}

// Goal: no file parses markup, runs text or names another host; this holds also where no browser tests it. Method: search the files,
// and as the control lines that do.
func TestFilesKeepTextAsText(t *testing.T) {
	forbidden := regexp.MustCompile(`(inner|outer|Adjacent)HTML|DOMParser|document\.write|\beval\(|new Function|https?://`)
	for name, f := range files() {
		if strings.HasSuffix(name, ".txt") { // licences name their authors' sites
			continue
		}
		if found := forbidden.FindString(strings.ReplaceAll(string(f().plain), "http://www.w3.org/2000/svg", "")); found != "" {
			t.Errorf("%s has %q", name, found)
		}
	}
	for _, control := range []string{"cell.innerHTML = value", "eval(filter)", "fetch('https://example.com/font')"} {
		if !forbidden.MatchString(control) {
			t.Errorf("%q is not found", control)
		}
	}
}
