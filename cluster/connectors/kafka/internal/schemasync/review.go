package schemasync

// A sampled ID is in order if it means the same schema here as for the topic's readers there:
//
//	the other registry                                    a sure ID         a doubtful ID
//	is not copied                                         named             named if this registry has it
//	has it in a context, and not for the topic itself     named             named
//	lists it only for other topics                        named if the topic has a subject of its own
//	lists it                                              named if a record does not fit the schema, and the ID is borne out
//	does not list it                                      named             named if the topic has a subject for that part of the record

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
)

// registries is what judges the IDs of samples.
type registries struct {
	copied     bool
	subjectsOf map[schema.ID][]string // in the other registry's default context
	subjects   map[string]bool
	inContexts map[schema.ID]bool
	here       map[schema.ID]bool // known only if none is copied
}

func registriesOf(c *content) registries {
	r := registries{c.Origin != "", map[schema.ID][]string{}, map[string]bool{}, map[schema.ID]bool{}, map[schema.ID]bool{}}
	for _, v := range c.Versions {
		r.subjectsOf[v.ID], r.subjects[v.Subject] = append(r.subjectsOf[v.ID], v.Subject), true
	}
	for _, v := range c.ambiguous() {
		r.inContexts[v.id] = true
	}
	return r
}

// addOwnIDs is for a mirror that copies no registry. Without the permission, the doubts remain.
func (r registries) addOwnIDs(ctx context.Context, here mirror.Schemas) {
	found, _ := here.Compare(ctx, schema.Snapshot{Origin: "none"})
	for _, v := range found.OnlyHere {
		r.here[v.ID] = true
	}
}

// isRowTime reports whether an ID may be the first bytes of the time, from 2001 to 2109, with which Millstream begins each value of a
// changelog.
func isRowTime(topic string, id schema.ID) bool {
	const first, last = 1_000_000_000_000 >> 24, 1 << 42 >> 24
	return strings.HasSuffix(topic, "-changelog") && first <= id && id < last
}

// judge returns why an ID of a topic is named, if it is.
func (r registries) judge(topic string, s sampledID, misfit bool) (_ omission, named bool) {
	if s.evidence == sure && isRowTime(topic, s.id) {
		s.evidence = doubtfulValue
	}
	hasKey, hasValue := r.subjects[topic+"-key"], r.subjects[topic+"-value"]
	borneOut := s.evidence == sure || s.evidence == doubtfulKey && hasKey || s.evidence == doubtfulValue && hasValue
	isOwn := func(subject string) bool { return topicOf(subject) == topic }
	mayServe := func(subject string) bool {
		return isOwn(subject) || !strings.HasSuffix(subject, "-key") && !strings.HasSuffix(subject, "-value")
	}
	switch subjects := r.subjectsOf[s.id]; {
	case s.id == byGUID:
		return omitGUID, true
	case !r.copied:
		return omitRegistry, borneOut || r.here[s.id]
	case r.inContexts[s.id] && !slices.ContainsFunc(subjects, isOwn):
		return omitContextID, true
	case subjects == nil:
		return omitUnknownID, borneOut
	case (hasKey || hasValue) && !slices.ContainsFunc(subjects, mayServe):
		return omitForeignID, borneOut
	default:
		return omitMisfit, borneOut && misfit
	}
}

// review names the topics whose IDs may not mean the same here, each with its lowest such ID. It forgets the IDs that are in order.
func (s *samples) review(ctx context.Context, here mirror.Schemas, c *content) {
	r := registriesOf(c)
	if !r.copied && s.hasDoubtful() {
		r.addOwnIDs(ctx, here)
	}
	s.decode(ctx, &decoder{languages: here.Languages(), content: c})
	for name, t := range s.topics {
		kinds := map[omission]bool{}
		for _, one := range slices.SortedFunc(maps.Keys(t.ids), func(a, b sampledID) int { return cmp.Compare(a.id, b.id) }) {
			switch kind, named := r.judge(name, one, t.ids[one].misfit); {
			case !named && r.copied:
				delete(t.ids, one)
			case !named || kinds[kind]: // without a copy, this registry may still assign it
			case kind == omitGUID:
				c.omitted.add(kind, name)
			default:
				kinds[kind] = true
				c.omitted.add(kind, fmt.Sprintf("%s (id %d)", name, one.id))
			}
		}
	}
}

// decode replaces each payload by whether it fits its schema.
func (s *samples) decode(ctx context.Context, d *decoder) {
	ctx, cancel := context.WithTimeout(ctx, decodingTime)
	defer cancel()
	for _, t := range s.topics {
		for one, at := range t.ids {
			switch hasPayload := at.payload.bytes != nil; {
			case at.dropped || hasPayload && ctx.Err() != nil:
				t.undecoded = true
				delete(t.ends, at.partition)
			case hasPayload:
				at.misfit = d.rejects(one.id, at.payload)
			}
			at.payload, at.dropped = payload{}, false
			t.ids[one] = at
		}
		t.room.used.Store(0)
	}
}

func (s *samples) hasDoubtful() bool {
	for name, t := range s.topics {
		for one := range t.ids {
			if one.evidence != sure || isRowTime(name, one.id) {
				return true
			}
		}
	}
	return false
}
