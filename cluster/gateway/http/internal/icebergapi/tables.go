package icebergapi

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// parsedCopies is how many times its size a metadata file takes while it is parsed.
const parsedCopies = 4

// table is what a listing has of a table. It needs no request to the object store.
type table struct {
	Namespace   string   `json:"namespace"`
	Name        string   `json:"name"`
	UUID        string   `json:"uuid"`
	Topics      []string `json:"topics"`
	Mode        string   `json:"mode"`
	Rows        int64    `json:"rows"`
	DataFiles   int64    `json:"data_files"`
	DeleteFiles int64    `json:"delete_files"`
	Bytes       int64    `json:"bytes"`
	CommittedMs int64    `json:"last_commit_ms"`   // -1: never
	NewestMs    int64    `json:"newest_record_ms"` // -1: none
	Location    string   `json:"location"`
	Removing    bool     `json:"removing,omitempty"`
	Problem     string   `json:"problem,omitempty"` // why this node cannot serve it
}

type column struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Required bool   `json:"required"`
	Key      bool   `json:"key"`
}

// description adds what only the metadata file has. With a Problem, that part is empty.
type description struct {
	table
	MetadataFile string   `json:"metadata_file"`
	Snapshots    int      `json:"snapshots"`
	Columns      []column `json:"columns"`
	Partitioning []string `json:"partitioning"`
	Readers      []reader `json:"readers"`
}

func (o Options) tableOf(e lake.Entry) table {
	known := func(ms int64) int64 {
		if ms == 0 {
			return -1
		}
		return ms
	}
	t := table{
		Namespace: e.Name.Namespace, Name: e.Name.Table, UUID: e.UUID, Topics: append([]string{}, e.Topics...), Mode: e.Mode, Rows: e.Rows,
		DataFiles: e.DataFiles, DeleteFiles: e.DeleteFiles, Bytes: e.Bytes, CommittedMs: known(e.CommittedMs), NewestMs: known(e.NewestMs),
		Location: e.Location, Removing: e.Removing,
	}
	if err := o.Lake().Check(e); err != nil {
		t.Problem = err.Error()
	}
	return t
}

func (o Options) list(c *router.Call) error {
	all := []table{}
	for _, e := range o.Lake().List(c.Context()) {
		if mayRead(c, e) {
			all = append(all, o.tableOf(e))
		}
	}
	return c.JSON(http.StatusOK, map[string]any{"tables": all})
}

// named returns the table in a request's path, also one that is being removed.
func (o Options) named(c *router.Call) (lake.Entry, error) {
	name := iceberg.Name{Namespace: c.PathValue("namespace"), Table: c.PathValue("table")}
	e, ok := o.Lake().Find(c.Context(), name)
	if !ok || !mayRead(c, e) {
		return e, noTable(name)
	}
	return e, nil
}

func (o Options) describe(c *router.Call) error {
	endpoint, err := endpointOf(c)
	if err != nil {
		return err
	}
	e, err := o.named(c)
	if err != nil {
		return err
	}
	d := description{table: o.tableOf(e), MetadataFile: e.MetadataFile(), Columns: []column{}, Partitioning: []string{}, Readers: []reader{}}
	if d.Problem != "" {
		return c.JSON(http.StatusOK, d)
	}
	err = o.withFile(c, e.Name, parsedCopies, func(e lake.Entry) error {
		m, err := o.Lake().ReadMetadata(c.Context(), e)
		if err == nil {
			d.table, d.MetadataFile = o.tableOf(e), e.MetadataFile()
			d.add(m)
		}
		return err
	})
	if errors.Is(err, fault.StorageError) { // what the pointer has is still of use
		d.Problem = err.Error()
	} else if err != nil {
		return err
	}
	d.Readers = connection{endpoint, c.Who.Principal != nil, o.Lake().S3Of(e), e.Name}.readers()
	return c.JSON(http.StatusOK, d)
}

func (d *description) add(m *iceberg.Metadata) {
	schema, keys := m.Schema(), map[int]bool{}
	for _, id := range schema.Identifiers {
		keys[id] = true
	}
	for text := range strings.SplitSeq(m.Properties[iceberg.PropertyKey], ",") {
		id, err := strconv.Atoi(text)
		keys[id] = keys[id] || err == nil
	}
	for _, f := range schema.Fields {
		d.Columns = append(d.Columns, column{f.Name, typeName(f.Type), f.Required, keys[f.ID]})
	}
	spec, _ := m.Spec(m.DefaultSpecID)
	for _, p := range spec.Fields {
		_, source, _ := schema.Path(p.SourceID)
		d.Partitioning = append(d.Partitioning, fmt.Sprintf("%s(%s)", p.Transform, source.Name))
	}
	d.Snapshots = len(m.Snapshots)
}

// typeName is Type.String with the fields of structs.
func typeName(t iceberg.Type) string {
	if !t.IsNested() {
		return t.String()
	}
	var parts []string
	for _, f := range t.Fields {
		if t.Kind == iceberg.Struct {
			parts = append(parts, f.Name+": "+typeName(f.Type))
		} else {
			parts = append(parts, typeName(f.Type))
		}
	}
	kind := map[iceberg.Kind]string{iceberg.Struct: "struct", iceberg.List: "list", iceberg.Map: "map"}[t.Kind]
	return kind + "<" + strings.Join(parts, ", ") + ">"
}

func (o Options) remove(c *router.Call) error {
	e, err := o.named(c)
	if err != nil {
		return err
	}
	if err := mayRemove(c, e); err != nil {
		return err
	}
	if uuid := c.URL.Query().Get("uuid"); uuid != "" && uuid != e.UUID {
		return fault.New(fault.ConditionFailed, "table %s has been replaced by another one", e.Name).WithHint("check, and retry")
	}
	removed, err := o.Lake().Remove(c.Context(), e)
	if p := c.Who.Principal; p != nil {
		event := audit.Event{
			Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: c.Who.Remote, Operation: "remove table", Resource: "table",
			Name: e.Name.String(), Detail: e.Location,
		}
		if err != nil {
			event.Error = fmt.Sprintf("%.500s", err)
		}
		o.Audit(event)
	}
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, removed)
}

// mayRemove needs the right to delete the table's topics, since the table may be the only copy of their old records.
func mayRemove(c *router.Call, e lake.Entry) error {
	for _, topic := range e.Topics {
		if err := c.Port.Authorize(c.Who, access.Delete, access.Resource{Kind: access.Topic, Name: topic}); err != nil {
			return err
		}
	}
	return nil // without topics, mayRead has required the right to alter the cluster
}
