package routertest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const documentURL = "urn:millstream:openapi"

// Client returns a client that checks every response. base is like "http://127.0.0.1:8080". way carries all requests, including
// that for the document, so it must authenticate if the node requires it. nil is a plain transport, whose connections end with
// the test.
func Client(t testing.TB, base string, way http.RoundTripper) *http.Client {
	t.Helper()
	if way == nil {
		plain := &http.Transport{}
		t.Cleanup(plain.CloseIdleConnections)
		way = plain
	}
	c := &checker{t: t, way: way, routes: http.NewServeMux(), schemas: jsonschema.NewCompiler()}
	if err := c.load(base); err != nil {
		t.Fatalf("the OpenAPI document: %v", err)
	}
	return &http.Client{Transport: c}
}

type checker struct {
	t        testing.TB
	way      http.RoundTripper
	document any
	routes   *http.ServeMux

	mu      sync.Mutex
	schemas *jsonschema.Compiler
}

func (c *checker) load(base string) error {
	a, err := (&http.Client{Transport: c.way}).Get(base + "/api/openapi.json")
	if err != nil {
		return err
	}
	c.document, err = jsonschema.UnmarshalJSON(a.Body)
	if err = errors.Join(err, a.Body.Close()); err != nil || a.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s: %v", a.Status, c.document))
	}
	var mounted []string
	patterns, _ := c.at("/x-mounted").([]any)
	for _, p := range patterns {
		pattern := fmt.Sprint(p)
		c.routes.Handle(pattern, http.NotFoundHandler())
		mounted = append(mounted, operationOf(pattern))
		if c.at(operationOf(pattern)) == nil {
			c.t.Errorf("%s is mounted and not described", pattern)
		}
	}
	paths, _ := c.at("/paths").(map[string]any)
	for path := range paths {
		for _, method := range []string{"GET", "PUT", "POST", "DELETE", "PATCH"} {
			if at := operationOf(method + " " + path); c.at(at) != nil && !slices.Contains(mounted, at) {
				c.t.Errorf("%s %s is described and not mounted", method, path)
			}
		}
	}
	c.followReferences(c.document)
	return c.schemas.AddResource(documentURL, c.document)
}

func (c *checker) followReferences(v any) {
	switch v := v.(type) {
	case []any:
		for _, each := range v {
			c.followReferences(each)
		}
	case map[string]any:
		if to, ok := v["$ref"].(string); ok && c.at(strings.TrimPrefix(to, "#")) == nil {
			c.t.Errorf("the reference %s leads nowhere", to)
		}
		for _, each := range v {
			c.followReferences(each)
		}
	}
}

// operationOf returns the JSON pointer to the operation that describes a pattern.
func operationOf(pattern string) string {
	method, path, _ := strings.Cut(strings.NewReplacer("{$}", "", "...}", "}").Replace(pattern), " ")
	return "/paths/" + step(path) + "/" + strings.ToLower(method)
}

func step(name string) string { return strings.NewReplacer("~", "~0", "/", "~1").Replace(name) }

// at follows a JSON pointer through objects. It returns nil if there is no such value.
func (c *checker) at(pointer string) any {
	v := c.document
	for name := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		object, _ := v.(map[string]any)
		v = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(name)]
	}
	return v
}

// RoundTrip implements http.RoundTripper.
func (c *checker) RoundTrip(r *http.Request) (*http.Response, error) {
	a, err := c.way.RoundTrip(r)
	if err == nil && r.Method != http.MethodHead {
		if wrong := c.check(r, a); wrong != nil {
			c.t.Errorf("%s %s: %v", r.Method, r.URL.Path, wrong)
		}
	}
	return a, err
}

func (c *checker) check(r *http.Request, a *http.Response) error {
	_, pattern := c.routes.Handler(r)
	if pattern == "" {
		return errors.New("no such route is described")
	}
	responses := operationOf(pattern) + "/responses/"
	status := strconv.Itoa(a.StatusCode)
	names := []string{status, status[:1] + "XX"}
	if a.StatusCode >= http.StatusBadRequest {
		names = append(names, "default")
	}
	i := slices.IndexFunc(names, func(name string) bool { return c.at(responses+name) != nil })
	if i < 0 {
		return fmt.Errorf("the status %s is not described", status)
	}
	response := responses + names[i]
	if to, ok := c.at(response + "/$ref").(string); ok {
		response = strings.TrimPrefix(to, "#")
	}
	if c.at(response+"/content") == nil && a.ContentLength == 0 {
		return nil
	}
	kind, _, _ := mime.ParseMediaType(a.Header.Get("Content-Type"))
	content := response + "/content/" + step(kind)
	if c.at(content) == nil {
		return fmt.Errorf("the type %q is not described for the status %s", kind, status)
	}
	switch goesOn := a.Header.Get("X-Accel-Buffering") != ""; {
	case kind == "application/x-ndjson", kind == "text/event-stream", strings.HasSuffix(kind, "json") && goesOn:
		a.Body = &lines{ReadCloser: a.Body, events: kind == "text/event-stream", check: func(line []byte) {
			if err := c.validate(content+"/schema", line); err != nil && c.validate("/components/schemas/Error", line) != nil {
				c.t.Errorf("%s %s: %v", r.Method, r.URL.Path, err)
			}
		}}
	case strings.HasSuffix(kind, "json"):
		body, err := io.ReadAll(a.Body)
		err = errors.Join(err, a.Body.Close())
		a.Body = io.NopCloser(bytes.NewReader(body))
		return errors.Join(err, c.validate(content+"/schema", body))
	}
	return nil
}

func (c *checker) validate(pointer string, text []byte) error {
	c.mu.Lock()
	schema, err := c.schemas.Compile(documentURL + "#" + (&url.URL{Fragment: pointer}).EscapedFragment())
	c.mu.Unlock()
	if err != nil {
		return err
	}
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err == nil {
		err = schema.Validate(v)
	}
	if err != nil {
		return fmt.Errorf("%.500s is not as described: %w", text, err)
	}
	return nil
}

// lines checks each line as it is read.
type lines struct {
	io.ReadCloser
	events bool
	check  func([]byte)
	held   []byte
}

// Read implements io.Reader.
func (l *lines) Read(b []byte) (int, error) {
	n, err := l.ReadCloser.Read(b)
	l.held = append(l.held, b[:n]...)
	for {
		line, rest, whole := bytes.Cut(l.held, []byte("\n"))
		if !whole {
			return n, err
		}
		l.held = rest
		if line, data := bytes.CutPrefix(bytes.TrimSpace(line), []byte("data:")); len(line) > 0 && data == l.events {
			l.check(line)
		}
	}
}
