package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// These routes summarize what would take a request per subject or version in Confluent's API. Changes go through that API.

type listedSubject struct {
	Name     string        `json:"name"`
	Type     schema.Type   `json:"type"`
	Latest   schema.Number `json:"latest"`
	ID       schema.ID     `json:"id"`
	Deleted  bool          `json:"deleted"` // all its versions are soft-deleted
	Level    schema.Level  `json:"compatibility"`
	OwnLevel bool          `json:"own_compatibility"`
	Mode     schema.Mode   `json:"mode"`
}

type shownSubject struct {
	listedSubject
	Versions []subjectVersion `json:"versions"`
}

type subjectVersion struct {
	Version      schema.Number      `json:"version"`
	ID           schema.ID          `json:"id"`
	Type         schema.Type        `json:"type"`
	Deleted      bool               `json:"deleted"`
	References   []schema.Reference `json:"references"`
	ReferencedBy []schema.Reference `json:"referenced_by"`
}

// readSchemas responds with the result of a query of the registry.
func (c call) readSchemas(query func(*schema.Registry) (any, error)) error {
	if c.Registry() == nil {
		return fault.New(fault.ResourceNotFound, "this node has no schema registry").WithHint("an embedding program sets Config.Schemas")
	}
	var response any
	err := c.Registry().Read(c.Context(), func(s *schema.Registry) (err error) {
		response, err = query(s)
		return err
	})
	if e, ok := errors.AsType[*schema.Error](err); ok && e.Code.Status() == http.StatusNotFound {
		return fault.New(fault.ResourceNotFound, "%s", e.Message)
	}
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, response)
}

func (c call) hiddenSubject(name string) bool {
	return !c.Port.Operations(c.Who, registry.ResourceOf(name)).Has(access.Describe)
}

func (c call) needSubject(name string) error {
	return c.Port.Authorize(c.Who, access.Describe, registry.ResourceOf(name))
}

// summarizeSubject describes a subject by its newest version that is not deleted, if it has one.
func summarizeSubject(s *schema.Registry, name string) (listedSubject, error) {
	latest, err := s.Version(name, schema.Latest, schema.NotDeleted)
	if err != nil {
		latest, err = s.Version(name, schema.Latest, schema.AlsoDeleted)
	}
	_, noLevel := s.OwnLevel(name)
	return listedSubject{
		Name: name, Type: cmp.Or(latest.Type, schema.Avro), Latest: latest.Number, ID: latest.ID, Deleted: latest.Deleted,
		Level: s.Level(name), OwnLevel: noLevel == nil, Mode: s.Mode(name),
	}, err
}

func (c call) listSubjects() error {
	which := schema.NotDeleted
	if c.Flag("deleted") {
		which = schema.AlsoDeleted
	}
	return c.readSchemas(func(s *schema.Registry) (any, error) {
		names, total, err := pageOf(c, slices.DeleteFunc(s.Subjects("", which), c.hiddenSubject), func(name string) string { return name })
		subjects := make([]listedSubject, len(names))
		for i := 0; err == nil && i < len(names); i++ {
			subjects[i], err = summarizeSubject(s, names[i])
		}
		return map[string]any{"subjects": subjects, "total": total, "compatibility": s.Level(schema.Global)}, err
	})
}

func (c call) showSubject() error {
	name := c.PathValue("subject")
	if err := c.needSubject(name); err != nil {
		return err
	}
	return c.readSchemas(func(s *schema.Registry) (any, error) {
		versions, err := s.VersionsOf(name, schema.AlsoDeleted)
		if err != nil {
			return nil, err
		}
		referrers := c.referrers(s, name)
		summary, err := summarizeSubject(s, name)
		return shownSubject{summary, mapped(versions, func(v schema.Version) subjectVersion {
			return subjectVersion{v.Number, v.ID, cmp.Or(v.Type, schema.Avro), v.Deleted, listed(v.References), listed(referrers[v.Number])}
		})}, err
	})
}

// referrers returns, for each version of a subject, the visible versions that reference it.
func (c call) referrers(s *schema.Registry, subject string) map[schema.Number][]schema.Reference {
	all := map[schema.Number][]schema.Reference{}
	for _, v := range s.Versions("", schema.NotDeleted) {
		for _, r := range v.References {
			if r.Subject == subject && !c.hiddenSubject(v.Subject) {
				all[r.Number] = append(all[r.Number], schema.Reference{Name: r.Name, Subject: v.Subject, Number: v.Number})
			}
		}
	}
	return all
}

// compareVersions says why the version to cannot read the data of the version from (backward), and the reverse (forward).
func (c call) compareVersions() error {
	if err := c.needSubject(c.PathValue("subject")); err != nil {
		return err
	}
	return c.readSchemas(func(s *schema.Registry) (any, error) {
		from, fromType, badFrom := c.parsedVersion(s, "from")
		to, toType, badTo := c.parsedVersion(s, "to")
		if err := cmp.Or(badFrom, badTo); err != nil {
			return nil, err
		}
		if fromType != toType {
			why := []string{fmt.Sprintf("one is %s and the other %s", fromType, toType)}
			return map[string]any{"backward": why, "forward": why}, nil
		}
		return map[string]any{"backward": listed(to.Misreads(from)), "forward": listed(from.Misreads(to))}, nil
	})
}

func (c call) parsedVersion(s *schema.Registry, parameter string) (schema.Parsed, schema.Type, error) {
	n, err := c.number(parameter, 0)
	if err != nil || n == 0 {
		return nil, "", invalid("%s=%.40q is not a version", parameter, c.query.Get(parameter)).WithHint("from=1&to=2")
	}
	v, err := s.Version(c.PathValue("subject"), schema.Number(n), schema.AlsoDeleted)
	for i := 0; err == nil && i < len(v.References); i++ { // the reasons may name their fields
		err = c.needSubject(v.References[i].Subject)
	}
	if err != nil {
		return nil, "", err
	}
	parsed, err := s.Parse(v.Schema)
	return parsed, cmp.Or(v.Type, schema.Avro), err
}
