package backups

import (
	_ "embed"
	"fmt"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/service"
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
	r.Mount(router.Set{OpenAPI: openAPI, Routes: map[string]router.Route{"POST " + CreatePath: o.create, "POST " + RestorePath: o.restore}})
}

func (o Options) create(c *router.Call) error {
	var q backup.Options
	out, err := o.admit(c, &q, &q.URL, `{"url":"s3://bucket/backups"}`)
	if err != nil {
		return err
	}
	q.Progress = progressTo(out)
	made, err := o.Service().Create(c.Context(), q)
	if o.note(c, "create backup", made.ID, q.URL, err); err != nil {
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
	if o.note(c, "restore topic", restored.Backup.ID, fmt.Sprintf("topic=%.250q as=%.250q", q.Topic, q.As), err); err != nil {
		return err
	}
	return out.Add("", Line{Restored: &restored})
}

// admit authorizes and decodes a request, replaces its location by the permitted one, and begins the response.
func (o Options) admit(c *router.Call, request any, url *string, example string) (_ *router.Stream, err error) {
	if err := c.Need(access.Alter); err != nil {
		return nil, err
	}
	if err := c.Decode(request, example); err != nil {
		return nil, err
	}
	if *url, err = o.Service().Permit(*url); err != nil {
		return nil, err
	}
	return c.Stream(router.LinesType)
}

func progressTo(out *router.Stream) func(backup.Progress) {
	return func(p backup.Progress) {
		if out.Add("", Line{Progress: &p}) == nil {
			_ = out.Flush() // a failure cancels the request
		}
	}
}

func (o Options) note(c *router.Call, operation, id, detail string, err error) {
	p := c.Who.Principal
	if p == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: c.Who.Remote, Operation: operation, Resource: "backup", Name: id, Detail: detail,
	}
	if err != nil {
		e.Error = fmt.Sprintf("%.500s", err)
	}
	o.Audit(e)
}
