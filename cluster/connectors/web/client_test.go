package web_test

import (
	"compress/gzip"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func client(t *testing.T, c connect.Config) *web.Client {
	t.Helper()
	made, problems := web.New(connecttest.Task(t, connect.Plugin{Keys: web.Keys()}, c))
	if problems != nil {
		t.Fatal(problems)
	}
	t.Cleanup(made.Close)
	return made
}

// Goal: credentials, headers and the body arrive, over TLS with the given authority. Method: a server that tells what it got.
func TestSettingsReachTheServer(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(http.StatusTeapot)
		_, _ = fmt.Fprintf(w, "%s|%s|%s", r.Header.Get("Authorization"), r.Header.Get("X-Key"), body)
	}))
	defer s.Close()
	for want, c := range map[string]connect.Config{
		"Basic YTpi|call|hi": {"username": "a", "password": "b"},
		"Bearer t|set|hi":    {"token": "t\r\n", "headers.x-key": "set"},
	} {
		c["tls.ca"] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
		a, err := client(t, c).Do(t.Context(), "POST", s.URL, http.Header{"X-Key": {"call"}}, []byte("hi"))
		if err != nil || a.OK() || a.Status != http.StatusTeapot || string(a.Body) != want {
			t.Errorf("got %d %q, %v; want %q", a.Status, a.Body, err, want)
		}
	}
}

// Goal: a server that misbehaves costs one request, and the error shows no secret. Method: one path for each way.
func TestAnswersAreBounded(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another origin was asked") }))
	defer other.Close()
	mux := http.NewServeMux()
	mux.Handle("/away", http.RedirectHandler(other.URL+"/hush", http.StatusTemporaryRedirect))
	mux.Handle("/round", http.RedirectHandler("/round", http.StatusTemporaryRedirect))
	mux.Handle("/get", http.RedirectHandler("/here", http.StatusFound))
	mux.Handle("/near", http.RedirectHandler("/here", http.StatusPermanentRedirect))
	mux.HandleFunc("/here", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/endless", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
		for zeros, err := make([]byte, 1<<20), error(nil); err == nil; {
			_, err = z.Write(zeros)
		}
	})
	s := httptest.NewServer(mux)
	defer s.Close()
	for path, want := range map[string]string{
		"/away": "another origin", "/round": "more than 5 times", "/get": "drops the body", "/near": "<nil>", "/hang": "within 50ms",
		"/endless": "more than 64 MiB", "/%zz": "takes a URL",
	} {
		c := connect.Config{}
		if path == "/hang" {
			c["timeout"] = "50"
		}
		_, err := client(t, c).Do(t.Context(), "POST", strings.Replace(s.URL, "//", "//u:hush@", 1)+path+"?key=hush", nil, nil)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: %s; want %q", path, got, want)
		}
	}
}

// Goal: settings that cannot be sent are rejected by their name. Method: a table.
func TestWrongSettingsAreNamed(t *testing.T) {
	for key, c := range map[string]connect.Config{
		"token": {"token": "t", "username": "u"}, "username": {"password": "p"}, "headers.a b": {"headers.a b": "c"},
		"headers.A": {"headers.A": "b\r\nC: d"}, "tls.ca": {"tls.ca": "ca.pem"},
	} {
		if problems := web.Validate(c); len(problems) != 1 || problems[0].Key != key {
			t.Errorf("%v: %v; want a problem of %s", c, problems, key)
		}
	}
}
