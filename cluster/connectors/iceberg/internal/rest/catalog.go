package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// catalog is an iceberg.Catalog.
type catalog struct {
	*client
	*stores
	namespaces string // the URL of their list
	separator  string // of the levels of a namespace in a URL
}

func (c *catalog) Close() error {
	c.web.Close()
	return c.close()
}

func (c *catalog) namespaceURL(levels []string) string {
	return c.namespaces + "/" + escape(strings.Join(levels, c.separator))
}

func (c *catalog) tablesURL(name iceberg.Name) string {
	return c.namespaceURL(strings.Split(name.Namespace, ".")) + "/tables"
}

func (c *catalog) tableURL(name iceberg.Name) string {
	return c.tablesURL(name) + "/" + escape(name.Table)
}

// tableResponse is the response to loading, creating and committing.
type tableResponse struct {
	File     string         `json:"metadata-location"`
	Metadata parsedMetadata `json:"metadata"`
}

// parsedMetadata is parsed with its response, while the memory for that is charged.
type parsedMetadata struct {
	metadata *iceberg.Metadata
	bytes    int
	err      error
}

// UnmarshalJSON keeps its error, which is about the table and not about the response.
func (p *parsedMetadata) UnmarshalJSON(text []byte) error {
	p.metadata, p.err = iceberg.ParseMetadata(text)
	p.bytes = len(text)
	return nil
}

// table returns the table of a response, or else the request's error.
func (r *tableResponse) table(verb string, name iceberg.Name, err error) (*iceberg.Table, error) {
	if err == nil && r.Metadata.bytes == 0 {
		err = errNoCatalog
	}
	if err = cmp.Or(err, r.Metadata.err); err != nil {
		return nil, fmt.Errorf("%s table %s: %w", verb, name, err)
	}
	return &iceberg.Table{Name: name, Metadata: r.Metadata.metadata, MetadataFile: r.File, Bytes: int64(r.Metadata.bytes)}, nil
}

func (c *catalog) Load(ctx context.Context, name iceberg.Name) (*iceberg.Table, error) {
	var response tableResponse
	err := c.get(ctx, c.tableURL(name), &response)
	if rejectionOf(err).isMissing() {
		err = iceberg.ErrNoTable
	}
	return response.table("load", name, err)
}

// Create does not rely on the catalog's rejections. SeaweedFS 4.18 creates an existing table "again", and responds with metadata that
// it does not keep. After a table's creation in a missing namespace, it can never create that namespace.
func (c *catalog) Create(ctx context.Context, name iceberg.Name, d iceberg.Draft) (*iceberg.Table, error) {
	exists := fmt.Errorf("create table %s: %w: it exists", name, iceberg.ErrConflict)
	switch _, err := c.Load(ctx, name); {
	case err == nil:
		return nil, exists
	case !errors.Is(err, iceberg.ErrNoTable):
		return nil, err
	}
	var response tableResponse
	err := c.ensureNamespace(ctx, strings.Split(name.Namespace, "."))
	if err == nil {
		err = c.post(ctx, c.tablesURL(name), createRequest(name, d), &response)
	}
	if rejectionOf(err).isConflict() {
		return nil, exists
	}
	created, err := response.table("create", name, err)
	if err != nil {
		return nil, err
	}
	kept, err := c.Load(ctx, name)
	if err == nil && kept.UUID != created.UUID {
		return nil, exists
	}
	return kept, err
}

// ensureNamespace also creates the parents, which some catalogs need. A user who may not look at a namespace may still create tables.
func (c *catalog) ensureNamespace(ctx context.Context, levels []string) error {
	err := c.get(ctx, c.namespaceURL(levels), nil)
	switch rejectionOf(err).status {
	case http.StatusForbidden:
		return nil
	case http.StatusNotFound:
		if len(levels) > 1 {
			if err := c.ensureNamespace(ctx, levels[:len(levels)-1]); err != nil {
				return err
			}
		}
		err = c.post(ctx, c.namespaces, object{"namespace": levels, "properties": object{}}, nil)
	}
	if err != nil && !rejectionOf(err).isConflict() {
		return fmt.Errorf("create namespace %s: %w", strings.Join(levels, "."), err)
	}
	return nil
}

func (c *catalog) Commit(ctx context.Context, base *iceberg.Table, change iceberg.Change) (*iceberg.Table, error) {
	var response tableResponse
	err := c.post(ctx, c.tableURL(base.Name), commitRequest(base, change), &response)
	switch r := rejectionOf(err); {
	case r.isMissing():
		err = iceberg.ErrNoTable
	case r.isConflict():
		err = c.confirmConflict(ctx, base.Name, change, r)
	}
	table, err := response.table("commit to", base.Name, err)
	if err == nil && (table.UUID != base.UUID || change.Snapshot != nil && !hasSnapshot(table, change)) {
		return nil, fmt.Errorf("commit to table %s: the catalog accepts the commit, but responds with a table without it: see the "+
			"catalog's log", base.Name)
	}
	return table, err
}

// confirmConflict looks at the table, because a proxy that repeats a commit gets a conflict with the first copy. The caller of Commit
// deletes its files after ErrConflict.
func (c *catalog) confirmConflict(ctx context.Context, name iceberg.Name, change iceberg.Change, r rejection) error {
	if change.Snapshot != nil {
		switch table, err := c.Load(ctx, name); {
		case err != nil:
			return err
		case hasSnapshot(table, change):
			return errors.New("the catalog reports a conflict, but has applied the commit: let no proxy in front of it repeat a POST")
		}
	}
	return fmt.Errorf("%w (%s)", iceberg.ErrConflict, r.message)
}

func hasSnapshot(table *iceberg.Table, change iceberg.Change) bool {
	_, ok := table.Snapshot(change.Snapshot.ID)
	return ok
}
