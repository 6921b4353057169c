package icebergapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/proto/fault"
)

// restPath is the URI of the catalog, below the listener's.
const restPath = "/iceberg"

// endpoints tells clients what the catalog supports, so that they reject writes themselves.
var endpoints = []string{
	"GET /v1/{prefix}/namespaces",
	"GET /v1/{prefix}/namespaces/{namespace}",
	"HEAD /v1/{prefix}/namespaces/{namespace}",
	"GET /v1/{prefix}/namespaces/{namespace}/tables",
	"GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
	"HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}",
}

func (o Options) mountREST(r *router.Router) {
	const namespaces = "GET " + restPath + "/v1/namespaces" // such a pattern matches HEAD too
	set := router.Set{Unlisted: true, Refuse: refuse, Routes: map[string]router.Route{
		"GET " + restPath + "/v1/config":           config,
		namespaces:                                 o.listNamespaces,
		namespaces + "/{namespace}":                o.loadNamespace,
		namespaces + "/{namespace}/tables":         o.listTables,
		namespaces + "/{namespace}/tables/{table}": o.loadTable,
		restPath + "/":                             unsupported,
	}}
	set.Middleware = map[string]func(http.Handler) http.Handler{}
	for pattern := range set.Routes {
		set.Middleware[pattern] = passwordTokens
	}
	r.Mount(set)
}

func config(c *router.Call) error {
	return c.JSON(http.StatusOK, map[string]any{"defaults": struct{}{}, "overrides": struct{}{}, "endpoints": endpoints})
}

// namespaceIn joins the levels of a namespace, since readers split the name of a connector at its dots.
func namespaceIn(parameter string) string { return strings.ReplaceAll(parameter, "\x1f", ".") }

// tables returns those of a namespace that the caller may read, or those of all for "".
func (o Options) tables(c *router.Call, namespace string) ([]lake.Entry, error) {
	var all []lake.Entry
	for _, e := range o.Lake().List(c.Context()) {
		if !e.Removing && (namespace == "" || e.Name.Namespace == namespace) && mayRead(c, e) {
			all = append(all, e)
		}
	}
	if len(all) == 0 && namespace != "" {
		return nil, restError{http.StatusNotFound, "NoSuchNamespaceException", fmt.Sprintf(
			"namespace %.250q does not exist, or you may read none of its tables; a namespace has the name of its connector", namespace)}
	}
	return all, nil
}

func (o Options) listNamespaces(c *router.Call) error {
	parent, namespaces := namespaceIn(c.URL.Query().Get("parent")), [][]string{}
	all, err := o.tables(c, parent)
	if err != nil {
		return err
	}
	for i, e := range all {
		if parent == "" && (i == 0 || all[i-1].Name.Namespace != e.Name.Namespace) {
			namespaces = append(namespaces, []string{e.Name.Namespace})
		}
	}
	return c.JSON(http.StatusOK, map[string]any{"namespaces": namespaces})
}

func (o Options) loadNamespace(c *router.Call) error {
	namespace := namespaceIn(c.PathValue("namespace"))
	if _, err := o.tables(c, namespace); err != nil {
		return err
	} else if c.Method == http.MethodHead {
		return c.Done()
	}
	return c.JSON(http.StatusOK, map[string]any{"namespace": []string{namespace}, "properties": struct{}{}})
}

func (o Options) listTables(c *router.Call) error {
	all, err := o.tables(c, namespaceIn(c.PathValue("namespace")))
	if err != nil {
		return err
	}
	type identifier struct {
		Namespace []string `json:"namespace"`
		Name      string   `json:"name"`
	}
	var identifiers []identifier
	for _, e := range all {
		identifiers = append(identifiers, identifier{[]string{e.Name.Namespace}, e.Name.Table})
	}
	return c.JSON(http.StatusOK, map[string]any{"identifiers": identifiers})
}

// loadTable sends the metadata file as it is stored, inside the response's other members.
func (o Options) loadTable(c *router.Call) error {
	name := iceberg.Name{Namespace: namespaceIn(c.PathValue("namespace")), Table: c.PathValue("table")}
	if c.Method == http.MethodHead {
		if _, err := o.find(c, name); err != nil {
			return err
		}
		return c.Done()
	}
	var body []byte
	err := o.withFile(c, name, 1, func(e lake.Entry) error {
		head := fmt.Appendf(nil, `{"metadata-location":%s,"config":%s,"metadata":`,
			router.AppendJSON(nil, e.MetadataFile()), router.AppendJSON(nil, o.Lake().S3Of(e).Properties()))
		body = make([]byte, int64(len(head))+e.FileBytes+1)
		body[len(body)-1] = '}'
		return o.Lake().ReadFile(c.Context(), e, body[copy(body, head):len(body)-1])
	})
	if err != nil {
		return err
	}
	c.Writer.Header().Set("Content-Type", router.JSONType)
	_, _ = c.Writer.Write(body) // it charges the bytes again; an error means that the client has disconnected
	return nil
}

func unsupported(c *router.Call) error {
	switch {
	case strings.HasSuffix(c.URL.Path, "/v1/oauth/tokens"):
		return restError{http.StatusBadRequest, "BadRequestException", "this catalog issues no tokens: " + tokenHint}
	case c.Method == http.MethodGet || c.Method == http.MethodHead:
		return restError{http.StatusNotFound, "NotFoundException", fmt.Sprintf(
			"this catalog has no route %.300q; its URI ends in %s, and it has neither warehouses nor views", c.URL.Path, restPath)}
	}
	return restError{http.StatusForbidden, "ForbiddenException",
		"this catalog is read-only: only its connector writes a table, and `millstream iceberg rm` removes one"}
}

const tokenHint = "give the reader a token, or USER:PASSWORD as its token"

// restError is the specification's ErrorModel.
type restError struct {
	Code    int    `json:"code"`
	Type    string `json:"type"`
	Message string `json:"message"`
}

func (e restError) Error() string { return e.Message }

var exceptions = map[int]string{
	http.StatusBadRequest: "BadRequestException", http.StatusUnauthorized: "NotAuthorizedException",
	http.StatusForbidden: "ForbiddenException", http.StatusNotFound: "NoSuchTableException",
	http.StatusTooManyRequests: "SlowDownException", http.StatusServiceUnavailable: "ServiceUnavailableException",
}

func refuse(c *router.Call, err error) {
	e, ok := errors.AsType[restError](err)
	if !ok {
		status, body := router.StatusOf(c.Cause(err))
		if status == http.StatusUnauthorized {
			body.Hint = tokenHint
		} else if fault.CodeOf(err) == fault.InvalidConfig { // the node's, not the caller's
			status = http.StatusInternalServerError
		}
		e = restError{status, cmp.Or(exceptions[status], "InternalServerError"), strings.TrimSuffix(body.Message+"; "+body.Hint, "; ")}
	}
	_ = c.JSON(e.Code, map[string]restError{"error": e}) // only a 200 can fail
}
