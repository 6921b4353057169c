package registry

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/state/schema"
)

// read runs a read of the registry. It needs Describe on the subject in the path, if there is one.
func (c *call) read(query func(*schema.Registry) (any, error)) (response any, err error) {
	if err := c.needDescribe(c.subject()); err != nil {
		return nil, err
	}
	err = c.registry.Read(c.Context(), func(s *schema.Registry) (err error) {
		response, err = query(s)
		return err
	})
	return response, err
}

// formatted returns a Protobuf schema as its serialized descriptor, if the client requests that.
func (c *call) formatted(s *schema.Registry, v schema.Version) (version, error) {
	if v.Type != schema.Protobuf || c.URL.Query().Get("format") != "serialized" {
		return versionBody(v), nil
	}
	parsed, err := s.Parse(v.Schema)
	if p, ok := parsed.(interface{ Serialized() (string, error) }); ok {
		v.Text, err = p.Serialized()
	}
	return versionBody(v), err
}

func (c *call) types() (any, error) {
	return c.read(func(s *schema.Registry) (any, error) { return s.Types(), nil })
}

func (c *call) subjects() (any, error) {
	return c.read(func(s *schema.Registry) (any, error) {
		return page(c, slices.DeleteFunc(s.Subjects(c.prefix(), c.which()), c.hidden)), nil
	})
}

func (c *call) schemas() (any, error) {
	latest := c.IsTrue("latestOnly")
	return c.read(func(s *schema.Registry) (any, error) {
		var list []version
		all := c.known(s.Versions(c.prefix(), c.which()))
		for i, v := range all {
			if !latest || i+1 == len(all) || all[i+1].Subject != v.Subject {
				list = append(list, versionBody(v))
			}
		}
		return page(c, list), nil
	})
}

func (c *call) numbers() (any, error) {
	return c.read(func(s *schema.Registry) (any, error) {
		all, err := s.VersionsOf(c.subject(), c.which())
		var numbers []schema.Number
		for _, v := range all {
			numbers = append(numbers, v.Number)
		}
		return page(c, numbers), err
	})
}

func (c *call) version() (any, error) {
	n, err := c.number()
	if err != nil {
		return nil, err
	}
	return c.read(func(s *schema.Registry) (any, error) {
		v, err := s.Version(c.subject(), n, c.which())
		if err != nil {
			return nil, err
		}
		return c.formatted(s, v)
	})
}

func (c *call) referencedBy() (any, error) {
	n, err := c.number()
	if err != nil {
		return nil, err
	}
	return c.read(func(s *schema.Registry) (any, error) {
		ids, err := s.ReferencedBy(c.subject(), n)
		return page(c, ids), err
	})
}

func (c *call) find() (any, error) {
	want, err := c.requestedSchema()
	if err != nil {
		return nil, err
	}
	return c.read(func(s *schema.Registry) (any, error) {
		v, err := s.Find(want.Subject, want.Schema, c.which())
		if err != nil {
			return nil, err
		}
		return c.formatted(s, v)
	})
}

func (c *call) check() (any, error) {
	want, err := c.requestedSchema()
	var against schema.Number
	if err == nil && c.PathValue("version") != "" {
		against, err = c.number()
	}
	if err != nil {
		return nil, err
	}
	return c.read(func(s *schema.Registry) (any, error) {
		differences, err := s.Check(want.Subject, against, want.Schema)
		response := map[string]any{"is_compatible": len(differences) == 0}
		if c.IsTrue("verbose") {
			response["messages"] = append([]string{}, differences...)
		}
		return response, err
	})
}

// withID returns the versions that have the id in the path, including soft-deleted ones. The caller must be allowed to describe
// at least one.
func (c *call) withID(s *schema.Registry) ([]schema.Version, error) {
	id, err := strconv.ParseInt(c.PathValue("id"), 10, 32)
	if err != nil {
		return nil, schema.Refuse(schema.UnknownSchema, "%.40q is not an id; give a number", c.PathValue("id"))
	}
	// Each context of another registry has its own ids, so this one's schema would be a wrong one.
	if subject := c.URL.Query().Get("subject"); strings.HasPrefix(subject, ":.") && !strings.HasPrefix(subject, ":.:") {
		return nil, schema.Refuse(schema.InvalidSubject, "%.200q names a context, and this registry has none; ask the one that has it", subject)
	}
	all, err := s.VersionsWith(schema.ID(id), schema.AlsoDeleted)
	all = c.known(all)
	if err == nil && len(all) == 0 {
		// Not "unknown": a consumer would treat valid records as corrupt.
		return nil, schema.Refuse(schema.Denied,
			"the schema %d belongs to a topic that you may not describe; ask an administrator for an ACL", id)
	}
	return all, err
}

func (c *call) schema() (response any, err error) {
	err = c.registry.ReadLasting(c.Context(), func(s *schema.Registry) error {
		all, err := c.withID(s)
		if err == nil {
			response, err = c.formatted(s, schema.Version{Schema: all[0].Schema})
		}
		return err
	})
	return response, err
}

type place struct {
	Subject string        `json:"subject"`
	Number  schema.Number `json:"version"`
}

func (c *call) placesOfID(s *schema.Registry) (places []place, err error) {
	all, err := c.withID(s)
	deleted := c.IsTrue("deleted")
	for _, v := range all {
		if deleted || !v.Deleted {
			places = append(places, place{v.Subject, v.Number})
		}
	}
	return places, err
}

func (c *call) versionsOfID() (any, error) {
	return c.read(func(s *schema.Registry) (any, error) {
		places, err := c.placesOfID(s)
		return page(c, places), err
	})
}

func (c *call) subjectsOfID() (any, error) {
	return c.read(func(s *schema.Registry) (any, error) {
		places, err := c.placesOfID(s)
		var subjects []string
		for _, p := range places {
			subjects = append(subjects, p.Subject)
		}
		return page(c, slices.Compact(subjects)), err
	})
}

func (c *call) level() (any, error) {
	return c.read(func(s *schema.Registry) (_ any, err error) {
		level := s.Level(c.subject())
		if !c.IsTrue("defaultToGlobal") {
			level, err = s.OwnLevel(c.subject())
		}
		return map[string]any{"compatibilityLevel": level}, err
	})
}

func (c *call) mode() (any, error) {
	return c.read(func(s *schema.Registry) (_ any, err error) {
		mode := s.Mode(c.subject())
		if !c.IsTrue("defaultToGlobal") {
			mode, err = s.OwnMode(c.subject())
		}
		return map[string]any{"mode": mode}, err
	})
}
