package connectors

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// pathSegment escapes a name as one path segment, including the names "." and "..".
func pathSegment(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }

func connector(name string) string { return "/connectors/" + pathSegment(name) }

func plugin(name string) string { return "/connector-plugins/" + pathSegment(name) }

// Names lists the connectors.
func (c *Client) Names(ctx context.Context) ([]string, error) {
	return call[[]string](ctx, c, http.MethodGet, "/connectors", nil)
}

// Statuses returns the status of each connector, sorted by name.
func (c *Client) Statuses(ctx context.Context) ([]report.Status, error) {
	listed, err := call[map[string]struct{ Status report.Status }](ctx, c, http.MethodGet, "/connectors?expand=status", nil)
	all := []report.Status{}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		all = append(all, listed[name].Status)
	}
	return all, err
}

// Create creates a connector, without testing the connection to the external system. A name in use is rejected with status 409.
func (c *Client) Create(ctx context.Context, what report.Create) (report.Info, error) {
	return call[report.Info](ctx, c, http.MethodPost, "/connectors", what)
}

// Put creates a connector, or replaces its settings.
func (c *Client) Put(ctx context.Context, name string, config map[string]string) (report.Info, error) {
	return call[report.Info](ctx, c, http.MethodPut, connector(name)+"/config", config)
}

// Get returns the definition of a connector. Its secrets are replaced by report.Hidden.
func (c *Client) Get(ctx context.Context, name string) (report.Info, error) {
	return call[report.Info](ctx, c, http.MethodGet, connector(name), nil)
}

// Status returns the status of a connector and its tasks.
func (c *Client) Status(ctx context.Context, name string) (report.Status, error) {
	return call[report.Status](ctx, c, http.MethodGet, connector(name)+"/status", nil)
}

// Topics returns the topics that a connector has read or written.
func (c *Client) Topics(ctx context.Context, name string) ([]string, error) {
	byName, err := call[map[string]report.Topics](ctx, c, http.MethodGet, connector(name)+"/topics", nil)
	return byName[name].Topics, err
}

// Delete stops and deletes a connector. It also deletes the connector's offsets, unless keepPositions is set.
func (c *Client) Delete(ctx context.Context, name string, keepPositions bool) (report.Deleted, error) {
	path := connector(name)
	if keepPositions {
		path += "?keep=positions"
	}
	return call[report.Deleted](ctx, c, http.MethodDelete, path, nil)
}

// Pause pauses a connector. It returns when the desired state is stored; the tasks pause afterwards.
func (c *Client) Pause(ctx context.Context, name string) error {
	return c.callNoBody(ctx, http.MethodPut, connector(name)+"/pause")
}

// Resume resumes a paused or stopped connector.
func (c *Client) Resume(ctx context.Context, name string) error {
	return c.callNoBody(ctx, http.MethodPut, connector(name)+"/resume")
}

// Stop stops the tasks of a connector, so that its offsets can be changed.
func (c *Client) Stop(ctx context.Context, name string) error {
	return c.callNoBody(ctx, http.MethodPut, connector(name)+"/stop")
}

// Restart restarts the tasks of a connector: all, or only the failed ones.
func (c *Client) Restart(ctx context.Context, name string, onlyFailed bool) (report.Status, error) {
	path := fmt.Sprintf("%s/restart?includeTasks=true&onlyFailed=%t", connector(name), onlyFailed)
	return call[report.Status](ctx, c, http.MethodPost, path, nil)
}

// Snapshot makes a source take a new snapshot of a table. It returns when the request is stored.
func (c *Client) Snapshot(ctx context.Context, name string, r report.Snapshot) error {
	_, err := call[struct{}](ctx, c, http.MethodPost, connector(name)+"/snapshot", r)
	return err
}

// Compare makes a source compare tables with their topics. It returns their names when the request is stored; Status has the results.
func (c *Client) Compare(ctx context.Context, name string, r report.Compare) (report.Compare, error) {
	return call[report.Compare](ctx, c, http.MethodPost, connector(name)+"/compare", r)
}

// Skip makes a sink dead-letter one record instead of writing it. It returns when the request is stored.
func (c *Client) Skip(ctx context.Context, name string, r report.Skip) error {
	_, err := call[struct{}](ctx, c, http.MethodPost, connector(name)+"/skip", r)
	return err
}

// RestartTask restarts one task.
func (c *Client) RestartTask(ctx context.Context, name string, task int) error {
	return c.callNoBody(ctx, http.MethodPost, fmt.Sprintf("%s/tasks/%d/restart", connector(name), task))
}

// Offsets returns the offsets of a connector. Numbers in them are json.Number.
func (c *Client) Offsets(ctx context.Context, name string) (report.Offsets, error) {
	return call[report.Offsets](ctx, c, http.MethodGet, connector(name)+"/offsets", nil)
}

// AlterOffsets sets offsets of a stopped connector, and returns the node's message.
func (c *Client) AlterOffsets(ctx context.Context, name string, o report.Offsets) (string, error) {
	said, err := call[struct{ Message string }](ctx, c, http.MethodPatch, connector(name)+"/offsets", o)
	return said.Message, err
}

// ResetOffsets deletes all offsets of a stopped connector, and returns the node's message.
func (c *Client) ResetOffsets(ctx context.Context, name string) (string, error) {
	said, err := call[struct{ Message string }](ctx, c, http.MethodDelete, connector(name)+"/offsets", nil)
	return said.Message, err
}

// Plugins lists sources and sinks, and unless connectorsOnly also converters and transforms.
func (c *Client) Plugins(ctx context.Context, connectorsOnly bool) ([]report.Plugin, error) {
	return call[[]report.Plugin](ctx, c, http.MethodGet, fmt.Sprintf("/connector-plugins?connectorsOnly=%t", connectorsOnly), nil)
}

// Keys returns the settings that a plugin accepts.
func (c *Client) Keys(ctx context.Context, name string) ([]report.Key, error) {
	return call[[]report.Key](ctx, c, http.MethodGet, plugin(name)+"/config", nil)
}

// Validate checks settings and tests the connection to the external system. Problems are reported in the result, not as an error.
func (c *Client) Validate(ctx context.Context, config map[string]string) (report.Validation, error) {
	return call[report.Validation](ctx, c, http.MethodPut, plugin(config["connector.class"])+"/config/validate", config)
}

// Preview reads and transforms at most the given number of records, and writes nothing.
func (c *Client) Preview(ctx context.Context, config map[string]string, records int) (report.Preview, error) {
	path := fmt.Sprintf("%s/preview?records=%d", plugin(config["connector.class"]), records)
	return call[report.Preview](ctx, c, http.MethodPost, path, config)
}
