package registry

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
)

func (c *call) need(op access.Operation, subject string) error {
	return c.Port.Authorize(c.Who, op, registry.ResourceOf(subject))
}

// needDescribe requires Describe on a subject. Every caller may read the global settings.
func (c *call) needDescribe(subject string) error {
	if subject == schema.Global {
		return nil
	}
	return c.need(access.Describe, subject)
}

func (c *call) hidden(subject string) bool {
	return !c.Port.Operations(c.Who, registry.ResourceOf(subject)).Has(access.Describe)
}

func (c *call) known(all []schema.Version) []schema.Version {
	return slices.DeleteFunc(all, func(v schema.Version) bool { return c.hidden(v.Subject) })
}

// change writes the rows that decide returns, and audits the change unless there were none. decide also returns the response.
func (c *call) change(operation string, decide func(*schema.Registry) (any, []schema.Row, error)) (response any, err error) {
	var rows []schema.Row
	err = c.registry.Write(c.Context(), func(s *schema.Registry) (_ []schema.Row, err error) {
		response, rows, err = decide(s)
		return rows, err
	})
	if len(rows) > 0 {
		c.note(operation, response, err)
	}
	return response, err
}

func (c *call) note(operation string, response any, err error) {
	p := c.Who.Principal
	if p == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: c.Who.Remote, ClientID: c.Who.ClientID,
		Operation: operation, Resource: "schema", Name: c.subject(),
	}
	switch a := response.(type) {
	case nil:
	case version:
		e.Detail = fmt.Sprintf("version %d, id %d", a.Number, a.ID)
	default:
		e.Detail = fmt.Sprint(a)
	}
	if err != nil {
		e.Error = err.Error()
	}
	c.audit(e)
}
