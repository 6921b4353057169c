//go:build integration && linux

package matrix

import (
	"fmt"
	"maps"
	"strings"

	"github.com/millstream-io/millstream/tests/servers"
)

// connector has the name of its row.
type connector struct{ *place }

func (c connector) createWith(class string, settings map[string]string) error {
	all := map[string]string{"connector.class": class}
	maps.Copy(all, settings)
	return retry(c.ctx, func() error {
		_, err := c.run(string(jsonOf(all)), "connect", "create", "-", "--name", c.name, "--replace")
		return err
	})
}

func (c connector) command(verb string, arguments ...string) error {
	return c.admin.insist(append([]string{"connect", verb, c.name}, arguments...)...)
}

func (c connector) pause() error  { return c.command("stop") }
func (c connector) resume() error { return c.command("resume") }

func (c connector) resetOffsets() error { return c.command("offsets", "--reset", "--yes") }

// query runs statements on a connection of their own, so that it fails while the server is down, and works after.
func query(d *servers.Database, format string, args ...any) ([][]string, error) {
	session, err := d.Connect()
	if err != nil {
		return nil, err
	}
	defer session.Close()
	return session.Try(fmt.Sprintf(format, args...))
}

// queryItems takes a statement whose rows are items as JSON.
func queryItems(d *servers.Database, format string, args ...any) (tally, error) {
	found, err := query(d, format, args...)
	t := tally{}
	for _, columns := range found {
		t.addItem([]byte(strings.Join(columns, "")))
	}
	return t, err
}
