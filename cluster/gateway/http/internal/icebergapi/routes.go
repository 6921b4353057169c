package icebergapi

import (
	_ "embed"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

//go:embed openapi.json
var openAPI []byte

// removeTimeout bounds a removal, which deletes each file with a request of its own.
const removeTimeout = time.Hour

// Options are what the routes need. Lake is not called while the node starts.
type Options struct {
	Lake  func() *lake.Lake
	Audit func(audit.Event)
}

// Mount adds the routes.
func Mount(r *router.Router, o Options) {
	const tables = "/api/v1/iceberg/tables"
	r.Mount(router.Set{OpenAPI: openAPI, Routes: map[string]router.Route{
		"GET " + tables: o.list, "GET " + tables + "/{namespace}/{table}": o.describe,
	}})
	r.Mount(router.Set{Timeout: removeTimeout, Routes: map[string]router.Route{"DELETE " + tables + "/{namespace}/{table}": o.remove}})
	o.mountREST(r)
}

// mayRead writes no audit log. A table that names no topic is only for those who may alter the cluster.
func mayRead(c *router.Call, e lake.Entry) bool {
	if len(e.Topics) == 0 {
		return c.Port.Operations(c.Who, access.Resource{Kind: access.Cluster, Name: access.ClusterName}).Has(access.Alter)
	}
	return !slices.ContainsFunc(e.Topics, func(topic string) bool {
		return !c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: topic}).Has(access.Read)
	})
}

func noTable(name iceberg.Name) error {
	return fault.New(fault.ResourceNotFound, "table %.500q does not exist, or you may not read all its topics", name).
		WithHint("`millstream iceberg ls` lists the tables")
}

var errNoMemory = fault.New(fault.ThrottlingQuotaExceeded, "the node's memory for responses is full").WithHint("try again in a moment")

// find returns a table that the caller may read, unless it is being removed.
func (o Options) find(c *router.Call, name iceberg.Name) (lake.Entry, error) {
	e, ok := o.Lake().Find(c.Context(), name)
	if !ok || e.Removing || !mayRead(c, e) {
		return e, noTable(name)
	}
	return e, nil
}

// withFile calls read with a table, while as many copies of its metadata file are charged to the node's memory.
func (o Options) withFile(c *router.Call, name iceberg.Name, copies int64, read func(lake.Entry) error) error {
	var missed string
	var missing error
	for {
		e, err := o.find(c, name)
		if err != nil {
			return err
		} else if missing != nil && e.MetadataFile() == missed {
			return missing
		}
		if !c.Memory().Admit(copies * e.FileBytes) {
			c.Writer.Header().Set("Retry-After", "1")
			return errNoMemory
		}
		err = read(e)
		if c.Memory().Give(copies * e.FileBytes); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
		missed, missing = e.MetadataFile(), err // later commits may have deleted the file
	}
}

// passwordTokens lets a reader that can only send a bearer token authenticate with USER:PASSWORD as that token. No real token has a colon
// (RFC 6750, section 2.1).
func passwordTokens(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if values := r.Header.Values("Authorization"); len(values) == 1 {
			scheme, token, _ := strings.Cut(values[0], " ")
			if user, password, ok := strings.Cut(token, ":"); ok && strings.EqualFold(scheme, "Bearer") {
				r = r.Clone(r.Context())
				r.SetBasicAuth(user, password)
			}
		}
		next.ServeHTTP(w, r)
	})
}
