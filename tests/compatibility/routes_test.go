//go:build node || integration

package compatibility

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: what scrapes, probes or reads an earlier build over HTTP can do so with this one. Method: every path that the sources
// of the door name is asked for by a method that none takes. A member answers that with 405 and the methods of the
// route where it has one, and with 404 where it has none. Those are compared with the list of what was released.
func TestRoutesStay(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{
		HTTP: "127.0.0.1:0", Schemas: languages.All(), SQL: &statements.Config{}, Connect: &worker.Config{},
	})
	sources := routeSources(t)
	have := described(t, m.HTTPAddr())
	// A text such as "/" or "/consumers/{consumer}" is no route of its own, although a route matches it.
	wildcard := regexp.MustCompile(`\{\w+\}`)
	shape := func(route string) string { return wildcard.ReplaceAllString(route, "{}") }
	known := map[string]bool{"GET /": true}
	for _, route := range have {
		known[shape(route)] = true
	}
	for _, name := range sources {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range regexp.MustCompile(`"(?:[A-Z]+ )?(/[^" ]*)"`).FindAllStringSubmatch(string(text), -1) {
			for method := range strings.SplitSeq(methods(t, m.HTTPAddr(), path[1]), ", ") {
				if route := method + " " + path[1]; method != "" && !known[shape(route)] {
					have = append(have, route)
				}
			}
		}
	}
	slices.Sort(have)
	promise.Keep(t, "testdata/promised_routes.txt", slices.Compact(have))
}

// routeSources returns the files that may add a route which the OpenAPI document lacks. The console's files are not promised.
func routeSources(t *testing.T) []string {
	t.Helper()
	sources := []string{root + "/cluster/http_routes.go"}
	check(t, filepath.WalkDir(root+"/cluster/gateway/http", func(file string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == "console" {
			return fs.SkipDir
		}
		if strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") {
			sources = append(sources, file)
		}
		return err
	}))
	return sources
}

// described is the routes of the OpenAPI document, which the member lists itself.
func described(t *testing.T, addr string) []string {
	t.Helper()
	a, err := http.Get("http://" + addr + "/api/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Body.Close() }()
	var document struct {
		Mounted []string `json:"x-mounted"`
	}
	if err := json.NewDecoder(a.Body).Decode(&document); err != nil {
		t.Fatal(err)
	}
	return document.Mounted
}

// methods returns what a route takes, without HEAD, which comes with GET; "" where there is no route.
func methods(t *testing.T, addr, pattern string) string {
	t.Helper()
	path := strings.NewReplacer("{$}", "", "{", "", "}", "").Replace(pattern)
	r, err := http.NewRequestWithContext(t.Context(), "PROPFIND", "http://"+addr+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	if a.StatusCode != http.StatusMethodNotAllowed {
		return ""
	}
	return strings.Replace(a.Header.Get("Allow"), ", HEAD", "", 1)
}
