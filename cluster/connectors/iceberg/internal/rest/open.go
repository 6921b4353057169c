package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

// configuration is the response to /v1/config. Overrides precede the connector's settings, which precede Defaults.
type configuration struct {
	Defaults, Overrides map[string]string
	Endpoints           []string // empty: the usual ones
}

const commitEndpoint = "POST /v1/{prefix}/namespaces/{namespace}/tables/{table}"

// Open fetches the configuration of the catalog that the settings name. The caller closes the catalog. Invalid settings are
// connect.ErrFatal.
func Open(ctx context.Context, t connect.Task) (iceberg.Catalog, error) {
	c, err := configure(ctx, t)
	if err != nil {
		return nil, err
	}
	c.openFolder(t)
	return c, nil
}

// Check asks the catalog for its configuration and its namespaces. It changes nothing, and has no problem with the built-in catalog.
// It cannot try the keys for S3, since only a table names its bucket.
func Check(ctx context.Context, t connect.Task) []connect.Problem {
	if problems := Validate(t.Config); problems != nil || !Configured(t.Config) {
		return problems
	}
	c, err := configure(ctx, t)
	if err == nil {
		defer func() { _ = c.Close() }()
		// Some catalogs give their configuration to anyone. A user who may write tables need not be allowed to list.
		if err = c.get(ctx, c.namespaces+"?pageSize=1", &struct{}{}); err == nil || rejectionOf(err).status == http.StatusForbidden {
			return nil
		}
	}
	if problem, ok := errors.AsType[connect.Problem](err); ok {
		return []connect.Problem{problem}
	}
	key := keyURI
	if status := rejectionOf(err).status; status == http.StatusUnauthorized || status == http.StatusForbidden {
		if key = keyToken; t.Config[keyCredential] != "" {
			key = keyCredential
		}
	}
	return []connect.Problem{{Key: key, Message: err.Error()}}
}

func configure(ctx context.Context, t connect.Task) (*catalog, error) {
	if problems := Validate(t.Config); problems != nil {
		return nil, connect.Fatal(problems[0])
	}
	base, err := web.ParseURL(t.Config[keyURI])
	if err != nil {
		return nil, connect.Fatal(connect.Problem{Key: keyURI, Message: err.Error()})
	}
	root := strings.TrimRight(base.String(), "/")
	cl, err := newClient(t, root)
	if err != nil {
		return nil, connect.Fatal(err)
	}
	address := root + "/v1/config"
	if warehouse := trimmed(t.Config, keyWarehouse); warehouse != "" {
		address += "?warehouse=" + escape(warehouse)
	}
	var config configuration
	c := &catalog{client: cl}
	if err = cl.get(ctx, address, &config); err == nil {
		err = c.adopt(config, base)
	}
	if err != nil {
		cl.web.Close()
		return nil, fmt.Errorf("read the configuration of the catalog at %s: %w", web.Origin(base), err)
	}
	return c, nil
}

// adopt takes from a configuration what does not choose a server.
func (c *catalog) adopt(config configuration, base *url.URL) error {
	if len(config.Endpoints) > 0 && !slices.Contains(config.Endpoints, commitEndpoint) {
		return errors.New("it only serves readers: name a catalog that takes commits, or none for the built-in one")
	}
	merged := connect.Config{}
	maps.Copy(merged, config.Defaults)
	maps.Copy(merged, c.task.Config.Below(keyPrefix))
	maps.Copy(merged, config.Overrides)
	for _, key := range []string{keyURI, keyS3Endpoint} {
		own, theirs := c.task.Config[key], merged[strings.TrimPrefix(key, keyPrefix)]
		if own != "" && origin(theirs) != origin(own) {
			c.task.Logger.Warn("the catalog names another server, which is not used: change the setting if that one is right",
				"setting", key, "server", c.quote(origin(theirs)))
		}
	}
	if moved, err := web.ParseURL(merged["uri"]); err == nil && web.Origin(moved) == web.Origin(base) {
		base = moved
	}
	path := strings.TrimRight(base.EscapedPath(), "/") + strings.TrimRight("/v1/"+strings.Trim(merged["prefix"], "/"), "/")
	separator, err := url.PathUnescape(cmp.Or(merged["namespace-separator"], "%1F"))
	if _, invalid := url.PathUnescape(path); err != nil || invalid != nil || strings.ContainsAny(path, "?#") {
		return errors.New("its prefix or its namespace separator does not fit in a URL: correct the catalog's configuration")
	}
	c.namespaces, c.separator = web.Origin(base)+path+"/namespaces", separator
	c.stores = newStores(c.task, merged)
	return nil
}

// origin returns "" for text that is no URL.
func origin(text string) string {
	u, err := web.ParseURL(text)
	if err != nil {
		return ""
	}
	return web.Origin(u)
}

// escape leaves no plus sign, which some catalogs take for a space and others do not.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
