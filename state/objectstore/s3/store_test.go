package s3_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func says(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("the error %q lacks %q", fmt.Sprint(err), part)
		}
	}
}

func open(t *testing.T, config s3.Config, location string) objectstore.Store {
	t.Helper()
	store, err := objectstore.Opener{Drivers: []objectstore.Driver{s3.Driver(config)}}.Open(location)
	check(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// mock serves on loopback what a real server cannot be made to respond.
func mock(t *testing.T, handler http.HandlerFunc) s3.Config {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return s3.Config{Endpoint: server.URL, Attempts: 2, Credentials: s3.StaticKeys(s3.Keys{AccessKeyID: "id", SecretAccessKey: "hunter2"})}
}

// Goal: only transient errors are retried, and none is taken for a missing object. Method: count attempts for each response.
func TestErrorResponses(t *testing.T) {
	for _, c := range []struct {
		status   int
		body     string
		attempts int32
		want     string
	}{
		{500, "<Error><Code>InternalError</Code></Error>", 2, "InternalError"},
		{429, "", 2, "status 429"},
		{400, "<Error><Code>RequestTimeout</Code></Error>", 2, "RequestTimeout"},
		{400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>", 1, "s3.region to eu-west-1"},
		{403, "<Error><Code>RequestTimeTooSkewed</Code></Error>", 1, "clock"},
		{404, "<Error><Code>NoSuchBucket</Code></Error>", 1, "create the bucket"},
		{404, "no backend", 1, "without an S3 error document"},
		{200, "the whole object, not the range", 2, "for bytes 5-6"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			var attempts atomic.Int32
			err := open(t, mock(t, func(w http.ResponseWriter, _ *http.Request) {
				attempts.Add(1)
				w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
			}), "s3://bucket/prefix").Get(t.Context(), "key", 5, make([]byte, 2))
			if says(t, err, "s3://bucket/prefix/key", c.want); attempts.Load() != c.attempts || errors.Is(err, objectstore.ErrNotFound) {
				t.Errorf("%d attempts: %v", attempts.Load(), err)
			}
		})
	}
}

// Goal: a copy that fails after its status was sent is no success. Method: an error document with status 200.
func TestLateCopyFailure(t *testing.T) {
	store := open(t, mock(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<Error><Code>InternalError</Code></Error>")
	}), "s3://bucket")
	says(t, store.Copy(t.Context(), "to", store, "from"), "did not finish")
}

// Goal: addressing and region reach the request. Method: the mock is also the HTTP proxy, so no name is resolved.
func TestAddressing(t *testing.T) {
	for addressing, want := range map[string]string{"": "localhost/bucket/p/key", "virtual": "bucket.localhost/p/key"} {
		config := mock(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Host+r.URL.Path != want || !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/s3/") {
				t.Errorf("%s with %s, want %s", r.URL, r.Header.Get("Authorization"), want)
			}
			w.WriteHeader(http.StatusNoContent)
		})
		proxy, err := url.Parse(config.Endpoint)
		check(t, err)
		config.Endpoint, config.Proxy, config.Addressing = "http://localhost", http.ProxyURL(proxy), addressing
		check(t, open(t, config, "s3://bucket/p/?region=eu-west-1").Delete(t.Context(), "key"))
	}
}

// Goal: a bad URL or setting is rejected without a request, and without repeating a secret. Method: a table.
func TestInvalidConfig(t *testing.T) {
	valid := mock(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	rejects := func(config s3.Config, location, want string) {
		_, err := objectstore.Opener{Drivers: []objectstore.Driver{s3.Driver(config)}}.Open(location)
		if says(t, err, want); strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%q has the secret", err)
		}
	}
	for location, want := range map[string]string{
		"s3://": "bucket", "s3://host:9000/bucket": "s3.endpoint", "s3://bucket/a/../b": "prefix", "s3://bucket?secret=hunter2": "parameter",
		"s3://bucket?region=a/b": "region", "s3://id:hunter2@bucket": "credentials", "s3://id:hunter2/x@bucket": "malformed",
	} {
		rejects(valid, location, want)
	}
	address := strings.TrimPrefix(valid.Endpoint, "http://")
	for _, endpoint := range []string{address, valid.Endpoint + "/bucket", "http://id:hunter2@" + address} {
		rejects(s3.Config{Endpoint: endpoint, Credentials: valid.Credentials}, "s3://bucket", "endpoint")
	}
	rejects(s3.Config{Endpoint: valid.Endpoint}, "s3://bucket", "no credentials")
	rejects(s3.Config{Endpoint: valid.Endpoint, Addressing: "dns"}, "s3://bucket", "addressing")
}

// Goal: keys that the server calls expired are replaced at once. Method: it accepts only the second keys.
func TestRejectedKeysAreReplaced(t *testing.T) {
	config := mock(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"e"`)
		if r.Header.Get("X-Amz-Security-Token") != "2" {
			http.Error(w, "<Error><Code>ExpiredToken</Code></Error>", http.StatusBadRequest)
		}
	})
	var issued atomic.Int32
	config.Credentials = func(context.Context) (s3.Keys, error) {
		return s3.Keys{AccessKeyID: "id", SecretAccessKey: "hunter2", SessionToken: fmt.Sprint(issued.Add(1))}, nil
	}
	check(t, objectstore.PutBytes(t.Context(), open(t, config, "s3://bucket"), "key", nil))
}
