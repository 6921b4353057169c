package backups

import (
	_ "embed"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
)

//go:embed openapi.json
var openAPI []byte

// The paths of the routes.
const (
	CreatePath  = "/api/v1/backups"
	RestorePath = "/api/v1/backups/restore"
)

// listTimeout bounds a listing, which reads the manifest of each backup.
const listTimeout = time.Minute

// Line is one line of a response. It has one of its fields.
type Line struct {
	Progress *backup.Progress `json:"progress,omitempty"`
	Backup   *backup.Summary  `json:"backup,omitempty"`
	Restored *backup.Restored `json:"restored,omitempty"`
	Error    *router.Error    `json:"error,omitempty"`
}

// Options are what the routes need. Service is not called while the node starts.
type Options struct {
	Service func() *service.Service
	Audit   func(audit.Event)
}

// Mount adds the routes.
func Mount(r *router.Router, o Options) {
	r.Mount(router.Set{OpenAPI: openAPI, Timeout: listTimeout, Routes: map[string]router.Route{
		"POST " + CreatePath:         o.create,
		"POST " + RestorePath:        o.restore,
		"POST /api/v1/backups/start": o.start,
		"GET /api/v1/backups":        o.list,
		"GET /api/v1/backups/status": o.status,
	}})
}

func (o Options) create(c *router.Call) error {
	var q backup.Options
	out, err := o.admit(c, &q, &q.URL, `{"url":"s3://bucket/backups"}`)
	if err != nil {
		return err
	}
	q.Progress = progressTo(out)
	made, err := o.Service().Create(c.Context(), q)
	if o.note(c.Who, "create backup", made.ID, q.URL, err); err != nil {
		return err
	}
	return out.Add("", Line{Backup: &made})
}

func (o Options) restore(c *router.Call) error {
	var q backup.TopicOptions
	out, err := o.admit(c, &q, &q.URL, `{"topic":"orders","as":"orders-restored"}`)
	if err != nil {
		return err
	}
	q.Progress = progressTo(out)
	restored, err := o.Service().RestoreTopic(c.Context(), q)
	if o.note(c.Who, "restore topic", restored.Backup.ID, fmt.Sprintf("topic=%.250q as=%.250q", q.Topic, q.As), err); err != nil {
		return err
	}
	return out.Add("", Line{Restored: &restored})
}

// start makes a backup that does not depend on the client's connection.
func (o Options) start(c *router.Call) error {
	var q backup.Options
	if err := o.decode(c, &q, &q.URL, `{"full":false}`); err != nil {
		return err
	}
	who := c.Who
	done := func(made backup.Summary, err error) { o.note(who, "create backup", made.ID, q.URL, err) }
	if err := o.Service().CreateInBackground(q, done); err != nil {
		return err
	}
	return c.Done()
}

// admit decodes a request, and begins the response.
func (o Options) admit(c *router.Call, request any, url *string, example string) (*router.Stream, error) {
	if err := o.decode(c, request, url, example); err != nil {
		return nil, err
	}
	return c.Stream(router.LinesType)
}

// decode authorizes and decodes a request, and replaces its location by the permitted one.
func (o Options) decode(c *router.Call, request any, url *string, example string) (err error) {
	if err := c.Need(access.Alter); err != nil {
		return err
	}
	if err := c.Decode(request, example); err != nil {
		return err
	}
	*url, err = o.Service().Permit(*url)
	return err
}

func progressTo(out *router.Stream) func(backup.Progress) {
	return func(p backup.Progress) {
		if out.Add("", Line{Progress: &p}) == nil {
			_ = out.Flush() // a failure cancels the request
		}
	}
}

func (o Options) note(who caller.Who, operation, id, detail string, err error) {
	p := who.Principal
	if p == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: who.Remote, Operation: operation, Resource: "backup", Name: id, Detail: detail,
	}
	if err != nil {
		e.Error = fmt.Sprintf("%.500s", err)
	}
	o.Audit(e)
}
