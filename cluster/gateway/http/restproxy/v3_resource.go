package restproxy

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// cloudID is an optional prefix of the cluster id. Confluent's Terraform provider accepts no id without it.
const cloudID = "lkc-"

// inCluster rejects a path that names another cluster.
func inCluster(route func(*call) error) func(*call) error {
	return func(c *call) error {
		if named, id := c.PathValue("cluster"), c.Port.Cluster(c.Who).ID; named != "" && named != id && named != cloudID+id {
			return refuse(notFound, "this is the cluster %s, not %.80q", id, named)
		}
		return route(c)
	}
}

// locator locates a v3 resource: its URL, and its Confluent resource name (CRN).
type locator struct{ cluster, url, name string }

// clustersURL keeps the prefix that the client has used.
func (c *call) clustersURL() string {
	if strings.HasPrefix(c.URL.Path, cloudPrefix+"/") {
		return origin(c.Request, c.Host) + cloudPrefix + "/v3/clusters"
	}
	return origin(c.Request, c.Host) + "/v3/clusters"
}

func (c *call) root() locator {
	id := c.PathValue("cluster")
	if id == "" {
		id = c.Port.Cluster(c.Who).ID
	}
	return locator{id, c.clustersURL() + "/" + url.PathEscape(id), "crn:///kafka=" + id}
}

// in locates an item of a collection, such as "topics".
func (s locator) in(collection string, id any) locator {
	escaped := url.PathEscape(fmt.Sprint(id))
	s.url += "/" + collection + "/" + escaped
	s.name += "/" + strings.TrimSuffix(collection, "s") + "=" + escaped
	return s
}

// below locates a singleton, such as "lag-summary".
func (s locator) below(name string) locator {
	return locator{s.cluster, s.url + "/" + name, s.name + "/" + name}
}

// related is a link to the resource, or to a path below it.
func (s locator) related(below string) object { return object{"related": s.url + below} }

// resource adds the fields that every resource has.
func (s locator) resource(kind string, fields object) object {
	fields["kind"], fields["cluster_id"] = kind, s.cluster
	fields["metadata"] = object{"self": s.url, "resource_name": s.name}
	return fields
}

func (c *call) ok(v any) error { return c.JSON(http.StatusOK, v) }

// collection responds with a list, which always has one page.
func (c *call) collection(kind string, data []object) error {
	self := origin(c.Request, c.Host) + c.URL.RequestURI()
	return c.ok(object{"kind": kind + "List", "metadata": object{"self": self, "next": nil}, "data": append([]object{}, data...)})
}

// listOf is the route of a collection.
func listOf(kind string, find func(*call) ([]object, error)) func(*call) error {
	return func(c *call) error {
		data, err := find(c)
		if err != nil {
			return err
		}
		return c.collection(kind, data)
	}
}

// oneOf is the route of one item of a collection: the one whose fields match the path.
func oneOf(what string, find func(*call) ([]object, error), wildcards by) func(*call) error {
	return func(c *call) error {
		data, err := find(c)
		if err != nil {
			return err
		}
		for field, wildcard := range wildcards {
			data = slices.DeleteFunc(data, func(o object) bool { return fmt.Sprint(o[field]) != c.PathValue(wildcard) })
		}
		if len(data) == 0 {
			return refuse(notFound, "there is no such %s; GET their list to see which there are", what)
		}
		return c.ok(data[0])
	}
}

// by maps the wildcards of a path to fields.
type by map[string]string

// capitals spells a name as v3 does: DESCRIBE_CONFIGS.
func capitals(word fmt.Stringer) string {
	return strings.ToUpper(strings.ReplaceAll(word.String(), "-", "_"))
}
