package registry

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
)

func (c *call) register() (any, error) {
	if err := c.need(access.Write, c.subject()); err != nil {
		return nil, err
	}
	want, err := c.requestedSchema()
	if err == nil && want.ID > 0 { // ids are shared by all subjects
		err = c.need(access.AlterConfigs, schema.Global)
	}
	if err != nil {
		return nil, err
	}
	return c.change("register schema", func(s *schema.Registry) (any, []schema.Row, error) {
		v, rows, err := s.Register(want)
		return versionBody(v), rows, err
	})
}

func (c *call) deletion() (operation string, permanent bool) {
	if c.IsTrue("permanent") {
		return "delete schema for good", true
	}
	return "delete schema", false
}

func (c *call) deleteSubject() (any, error) {
	if err := c.need(access.Delete, c.subject()); err != nil {
		return nil, err
	}
	operation, permanent := c.deletion()
	return c.change(operation, func(s *schema.Registry) (any, []schema.Row, error) { return s.DeleteSubject(c.subject(), permanent) })
}

func (c *call) deleteVersion() (any, error) {
	n, err := c.number()
	if err := cmp.Or(c.need(access.Delete, c.subject()), err); err != nil {
		return nil, err
	}
	operation, permanent := c.deletion()
	return c.change(operation, func(s *schema.Registry) (any, []schema.Row, error) { return s.DeleteVersion(c.subject(), n, permanent) })
}

// configure changes a setting of the subject in the path, or the global one. field is its name in the response.
func configure[T any](c *call, operation, field string, decide func(*schema.Registry) (T, []schema.Row, error)) (any, error) {
	if err := c.need(access.AlterConfigs, c.subject()); err != nil {
		return nil, err
	}
	return c.change(operation, func(s *schema.Registry) (any, []schema.Row, error) {
		setting, rows, err := decide(s)
		return map[string]T{field: setting}, rows, err
	})
}

func (c *call) setLevel() (any, error) {
	var body struct {
		Compatibility, CompatibilityLevel schema.Level
		unsupported
	}
	if err := c.ReadJSON(&body, `{"compatibility":"FULL"}`); err != nil || body.refuse() != nil {
		return nil, cmp.Or(err, body.refuse())
	}
	return configure(c, "set compatibility", "compatibility", func(s *schema.Registry) (schema.Level, []schema.Row, error) {
		return s.SetLevel(c.subject(), cmp.Or(body.Compatibility, body.CompatibilityLevel))
	})
}

func (c *call) unsetLevel() (any, error) {
	return configure(c, "unset compatibility", "compatibilityLevel", func(s *schema.Registry) (schema.Level, []schema.Row, error) {
		return s.UnsetLevel(c.subject())
	})
}

func (c *call) setMode() (any, error) {
	var body struct{ Mode schema.Mode }
	err := c.ReadJSON(&body, `{"mode":"READONLY"}`)
	if err == nil && schema.Mode(strings.ToUpper(string(body.Mode))) == schema.Import {
		err = c.need(access.AlterConfigs, schema.Global)
	}
	if err != nil {
		return nil, err
	}
	return configure(c, "set mode", "mode", func(s *schema.Registry) (schema.Mode, []schema.Row, error) {
		return s.SetMode(c.subject(), body.Mode, c.IsTrue("force"))
	})
}

func (c *call) unsetMode() (any, error) {
	return configure(c, "unset mode", "mode", func(s *schema.Registry) (schema.Mode, []schema.Row, error) {
		return s.UnsetMode(c.subject())
	})
}

func (c *call) adopt() (any, error) {
	if err := c.need(access.Alter, schema.Global); err != nil {
		return nil, err
	}
	err := c.registry.Adopt(c.Context())
	c.note("adopt schemas", nil, err)
	return struct{}{}, err
}
