package restproxy

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// cloudID may stand before the id of the cluster. Confluent's Terraform provider takes no id without it.
const cloudID = "lkc-"

// inCluster refuses a path that names another cluster.
func inCluster(route func(*call) error) func(*call) error {
	return func(c *call) error {
		if named, id := c.PathValue("cluster"), c.Port.Cluster(c.Who).ID; named != "" && named != id && named != cloudID+id {
			return refuse(notFound, "this is the cluster %s, not %.80q", id, named)
		}
		return route(c)
	}
}

// spot is where a resource of v3 is: its URL, and its name as Confluent writes those.
type spot struct{ cluster, url, name string }

// clustersURL keeps to the prefix that the client has used.
func (c *call) clustersURL() string {
	if strings.HasPrefix(c.URL.Path, cloudPrefix+"/") {
		return origin(c.Request, c.Host) + cloudPrefix + "/v3/clusters"
	}
	return origin(c.Request, c.Host) + "/v3/clusters"
}

func (c *call) root() spot {
	id := c.PathValue("cluster")
	if id == "" {
		id = c.Port.Cluster(c.Who).ID
	}
	return spot{id, c.clustersURL() + "/" + url.PathEscape(id), "crn:///kafka=" + id}
}

// in is one of a collection, such as "topics".
func (s spot) in(collection string, id any) spot {
	escaped := url.PathEscape(fmt.Sprint(id))
	s.url += "/" + collection + "/" + escaped
	s.name += "/" + strings.TrimSuffix(collection, "s") + "=" + escaped
	return s
}

// below is the only one of its kind, such as "lag-summary".
func (s spot) below(name string) spot {
	return spot{s.cluster, s.url + "/" + name, s.name + "/" + name}
}

// related is a link to it, or to what lies below it.
func (s spot) related(below string) object { return object{"related": s.url + below} }

// resource adds to fields what each resource has.
func (s spot) resource(kind string, fields object) object {
	fields["kind"], fields["cluster_id"] = kind, s.cluster
	fields["metadata"] = object{"self": s.url, "resource_name": s.name}
	return fields
}

func (c *call) ok(v any) error { return c.JSON(http.StatusOK, v) }

// collection answers with a list, which always has one page.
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

// oneOf is the route of a resource of a collection: of the one whose fields are as the path says.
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

// by says which wildcards of a path name which fields.
type by map[string]string

// capitals is a word as v3 has them: DESCRIBE_CONFIGS.
func capitals(word fmt.Stringer) string {
	return strings.ToUpper(strings.ReplaceAll(word.String(), "-", "_"))
}
