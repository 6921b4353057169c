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

// part is a name as one step of a path, which "." and ".." would not be.
func part(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }

func connector(name string) string { return "/connectors/" + part(name) }

func plugin(name string) string { return "/connector-plugins/" + part(name) }

// Names lists the connectors.
func (c *Client) Names(ctx context.Context) ([]string, error) {
	return ask[[]string](ctx, c, http.MethodGet, "/connectors", nil)
}

// Statuses has the status of each connector, by name.
func (c *Client) Statuses(ctx context.Context) ([]report.Status, error) {
	listed, err := ask[map[string]struct{ Status report.Status }](ctx, c, http.MethodGet, "/connectors?expand=status", nil)
	all := []report.Status{}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		all = append(all, listed[name].Status)
	}
	return all, err
}

// Create makes a connector, without trying the other side. A name that is taken is refused with status 409.
func (c *Client) Create(ctx context.Context, what report.Create) (report.Info, error) {
	return ask[report.Info](ctx, c, http.MethodPost, "/connectors", what)
}

// Put makes a connector, or replaces its settings.
func (c *Client) Put(ctx context.Context, name string, config map[string]string) (report.Info, error) {
	return ask[report.Info](ctx, c, http.MethodPut, connector(name)+"/config", config)
}

// Get tells how a connector is defined. Its secrets are report.Hidden.
func (c *Client) Get(ctx context.Context, name string) (report.Info, error) {
	return ask[report.Info](ctx, c, http.MethodGet, connector(name), nil)
}

// Status tells how a connector is doing.
func (c *Client) Status(ctx context.Context, name string) (report.Status, error) {
	return ask[report.Status](ctx, c, http.MethodGet, connector(name)+"/status", nil)
}

// Topics are those that a connector has read or written.
func (c *Client) Topics(ctx context.Context, name string) ([]string, error) {
	byName, err := ask[map[string]report.Topics](ctx, c, http.MethodGet, connector(name)+"/topics", nil)
	return byName[name].Topics, err
}

// Delete ends a connector, and forgets its positions unless they are to be kept.
func (c *Client) Delete(ctx context.Context, name string, keepPositions bool) (report.Deleted, error) {
	path := connector(name)
	if keepPositions {
		path += "?keep=positions"
	}
	return ask[report.Deleted](ctx, c, http.MethodDelete, path, nil)
}

// Pause returns when the wish is stored; tasks follow.
func (c *Client) Pause(ctx context.Context, name string) error {
	return c.tell(ctx, http.MethodPut, connector(name)+"/pause")
}

// Resume has a connector go on that is paused or stopped.
func (c *Client) Resume(ctx context.Context, name string) error {
	return c.tell(ctx, http.MethodPut, connector(name)+"/resume")
}

// Stop ends the tasks of a connector, so that its positions can be changed.
func (c *Client) Stop(ctx context.Context, name string) error {
	return c.tell(ctx, http.MethodPut, connector(name)+"/stop")
}

// Restart has the tasks of a connector begin anew: all, or those that have failed.
func (c *Client) Restart(ctx context.Context, name string, onlyFailed bool) (report.Status, error) {
	path := fmt.Sprintf("%s/restart?includeTasks=true&onlyFailed=%t", connector(name), onlyFailed)
	return ask[report.Status](ctx, c, http.MethodPost, path, nil)
}

// Snapshot has a source read a table again. It returns when the request is stored.
func (c *Client) Snapshot(ctx context.Context, name string, r report.Snapshot) error {
	_, err := ask[struct{}](ctx, c, http.MethodPost, connector(name)+"/snapshot", r)
	return err
}

// RestartTask has one task begin anew.
func (c *Client) RestartTask(ctx context.Context, name string, task int) error {
	return c.tell(ctx, http.MethodPost, fmt.Sprintf("%s/tasks/%d/restart", connector(name), task))
}

// Offsets are the positions of a connector. Their numbers are json.Number.
func (c *Client) Offsets(ctx context.Context, name string) (report.Offsets, error) {
	return ask[report.Offsets](ctx, c, http.MethodGet, connector(name)+"/offsets", nil)
}

// AlterOffsets sets positions of a connector that is stopped, and answers with a sentence.
func (c *Client) AlterOffsets(ctx context.Context, name string, o report.Offsets) (string, error) {
	said, err := ask[struct{ Message string }](ctx, c, http.MethodPatch, connector(name)+"/offsets", o)
	return said.Message, err
}

// ResetOffsets forgets all positions of a connector that is stopped, and answers with a sentence.
func (c *Client) ResetOffsets(ctx context.Context, name string) (string, error) {
	said, err := ask[struct{ Message string }](ctx, c, http.MethodDelete, connector(name)+"/offsets", nil)
	return said.Message, err
}

// Plugins lists sources and sinks, and unless connectorsOnly also converters and transforms.
func (c *Client) Plugins(ctx context.Context, connectorsOnly bool) ([]report.Plugin, error) {
	return ask[[]report.Plugin](ctx, c, http.MethodGet, fmt.Sprintf("/connector-plugins?connectorsOnly=%t", connectorsOnly), nil)
}

// Keys are the settings that a plugin takes.
func (c *Client) Keys(ctx context.Context, name string) ([]report.Key, error) {
	return ask[[]report.Key](ctx, c, http.MethodGet, plugin(name)+"/config", nil)
}

// Validate has settings looked at, and the other side tried. Problems are in the answer, not in the error.
func (c *Client) Validate(ctx context.Context, config map[string]string) (report.Validation, error) {
	return ask[report.Validation](ctx, c, http.MethodPut, plugin(config["connector.class"])+"/config/validate", config)
}

// Preview has up to so many records read and transformed, and nothing written.
func (c *Client) Preview(ctx context.Context, config map[string]string, records int) (report.Preview, error) {
	path := fmt.Sprintf("%s/preview?records=%d", plugin(config["connector.class"]), records)
	return ask[report.Preview](ctx, c, http.MethodPost, path, config)
}
