package schema

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Which selects whether a query includes soft-deleted versions.
type Which uint8

// The versions that a query includes.
const (
	NotDeleted Which = iota
	AlsoDeleted
	OnlyDeleted
)

func (w Which) has(v *Version) bool { return w == AlsoDeleted || v.Deleted == (w == OnlyDeleted) }

func (w Which) of(all []*Version) []Version {
	some := []Version{}
	for _, v := range all {
		if w.has(v) {
			some = append(some, *v)
		}
	}
	return some
}

// ParseNumber parses a version as it appears in a URL path. Error: InvalidVersion.
func ParseNumber(s string) (Number, error) {
	if s == "-1" || strings.EqualFold(strings.TrimSpace(s), "latest") {
		return Latest, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 32)
	if err != nil || n < 1 {
		return 0, Refuse(InvalidVersion, "%.40q is no version; write a number from 1, or latest", s)
	}
	return Number(n), nil
}

// Types returns the schema types that can be registered, sorted.
func (r *Registry) Types() []Type { return slices.Sorted(maps.Keys(r.languages)) }

// Subjects returns the subjects that start with a prefix, sorted. A subject is deleted when all its versions are.
func (r *Registry) Subjects(prefix string, w Which) []string {
	names := []string{}
	for name, versions := range r.subjects {
		if strings.HasPrefix(name, prefix) && w.has(&Version{Deleted: !slices.ContainsFunc(versions, NotDeleted.has)}) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Versions returns the versions of all subjects that start with a prefix, sorted by subject and number.
func (r *Registry) Versions(prefix string, w Which) []Version {
	all := []Version{}
	for _, name := range r.Subjects(prefix, AlsoDeleted) {
		all = append(all, w.of(r.subjects[name])...)
	}
	return all
}

// VersionsOf returns the versions of a subject, oldest first. Error: UnknownSubject.
func (r *Registry) VersionsOf(subject string, w Which) ([]Version, error) {
	if err := r.known(subject, w); err != nil {
		return nil, err
	}
	return w.of(r.subjects[subject]), nil
}

func (r *Registry) known(subject string, w Which) error {
	switch versions := r.subjects[subject]; {
	case versions == nil:
		return Refuse(UnknownSubject, "there is no subject %.200q; a topic's are called <topic>-key and <topic>-value", subject)
	case w == NotDeleted && !slices.ContainsFunc(versions, w.has):
		return Refuse(UnknownSubject, "the subject %.200q is soft-deleted; ask with deleted=true", subject)
	}
	return nil
}

// Version returns a version of a subject, by its number or Latest. Errors: UnknownSubject, UnknownVersion.
func (r *Registry) Version(subject string, n Number, w Which) (Version, error) {
	if err := r.known(subject, w); err != nil {
		return Version{}, err
	}
	if v := r.at(place{subject, n}); v != nil && w.has(v) {
		return *v, nil
	}
	for _, v := range slices.Backward(r.subjects[subject]) {
		if n == Latest && w.has(v) {
			return *v, nil
		}
	}
	return Version{}, Refuse(UnknownVersion, "the subject %.200q has no version %d; list its versions", subject, n)
}

// Schema returns the schema with an ID, even if all versions that have it are soft-deleted. Error: UnknownSchema.
func (r *Registry) Schema(id ID) (Schema, error) {
	versions, err := r.VersionsWith(id, AlsoDeleted)
	if err != nil {
		return Schema{}, err
	}
	return versions[0].Schema, nil
}

// VersionsWith returns the versions that have an ID, sorted by subject and number. Error: UnknownSchema.
func (r *Registry) VersionsWith(id ID, w Which) ([]Version, error) {
	if r.ids[id] == nil {
		return nil, Refuse(UnknownSchema, "no schema has the id %d; it is of another registry, or was deleted for good", id)
	}
	versions := w.of(r.ids[id])
	slices.SortFunc(versions, byPlace)
	return versions, nil
}

// ReferencedBy returns the sorted IDs of the versions that reference a version and are not deleted. Errors: those of Version.
func (r *Registry) ReferencedBy(subject string, n Number) ([]ID, error) {
	v, err := r.Version(subject, n, AlsoDeleted)
	if err != nil {
		return nil, err
	}
	ids := []ID{}
	for _, referrer := range NotDeleted.of(r.referrers[v.place()]) {
		ids = append(ids, referrer.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// Find returns the newest version of a subject whose schema equals s. Errors: UnknownSubject, UnknownSchema, and those of an
// invalid schema.
func (r *Registry) Find(subject string, s Schema, w Which) (Version, error) {
	if err := r.known(subject, w); err != nil {
		return Version{}, err
	}
	s, parsed, err := r.offered(s)
	if err == nil {
		if v := r.newestWith(subject, r.idsOf(s), w); v != nil {
			return *v, nil
		}
		err = Refuse(UnknownSchema, "the subject %.200q has no such schema; register it", subject)
	}
	if v := r.copiedAs(subject, s, parsed, w); v != nil {
		return *v, nil
	}
	return Version{}, err
}

func (r *Registry) newestWith(subject string, ids []ID, w Which) *Version {
	for _, v := range slices.Backward(r.subjects[subject]) {
		if w.has(v) && slices.Contains(ids, v.ID) {
			return v
		}
	}
	return nil
}
