package rest

import (
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a listing has all its pages, a missing namespace is empty, and tables that the sink cannot have written are told from a failure.
func TestListings(t *testing.T) {
	pages := map[string]string{"": `{"identifiers":[{"name":"a"}],"next-page-token":"b c"}`, "b c": `{"identifiers":[{"name":"b"}]}`}
	c := open(t, newTask(t, connect.Config{keyURI: serve(t, map[string]http.HandlerFunc{
		"GET /v1/config": respond(200, "{}"),
		"GET /v1/namespaces": func(w http.ResponseWriter, r *http.Request) {
			respond(200, `{"namespaces":[["`+r.FormValue("parent")+`","inner"]]}`)(w, r)
		},
		"GET /v1/namespaces/n/tables": func(w http.ResponseWriter, r *http.Request) {
			respond(200, pages[r.FormValue("pageToken")])(w, r)
		},
		"GET /v1/namespaces/none/tables":     reject(404, "NoSuchNamespaceException"),
		"GET /v1/namespaces/n/tables/secret": reject(403, "ForbiddenException"),
		"GET /v1/namespaces/n/tables/old":    respond(200, `{"metadata":{"format-version":1}}`),
		"GET /v1/namespaces/n/tables/down":   respond(503, ""),
	})}))
	for namespace, want := range map[string][]string{"n": {"a", "b"}, "none": nil} {
		if got, err := c.Tables(t.Context(), namespace); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v", namespace, got, err)
		}
	}
	if got, err := c.Namespaces(t.Context(), "n"); err != nil || !slices.Equal(got, []string{"n.inner"}) {
		t.Errorf("%q, %v", got, err)
	}
	for name, want := range map[string]bool{"secret": false, "old": true, "down": false} {
		if _, err := c.Load(t.Context(), iceberg.Name{Namespace: "n", Table: name}); err == nil || errors.Is(err, iceberg.ErrForeign) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
