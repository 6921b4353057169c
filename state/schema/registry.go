package schema

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
)

// Registry is the state of a schema registry, built by applying the rows of its log.
type Registry struct {
	languages map[Type]Language
	subjects  map[string][]*Version // by number, never empty
	ids       map[ID][]*Version     // never empty
	referrers map[place][]*Version  // never empty
	levels    map[string]Level
	modes     map[string]Mode
	highest   ID
	count     int
	bytes     int

	mirrorings map[string]Mirroring
	origins    map[place]string // of the versions that a mirror has copied

	// Identities are computed when they are first needed, which on most replicas is never.
	identified   map[identity][]ID
	identities   map[ID]identity
	unidentified map[ID]bool
}

type place struct {
	subject string
	number  Number
}

func (v *Version) place() place  { return place{v.Subject, v.Number} }
func (r Reference) place() place { return place{r.Subject, r.Number} }

type identity [sha256.Size]byte

// New returns an empty registry that accepts schemas of the given languages.
func New(languages map[Type]Language) *Registry {
	return &Registry{
		languages: languages, subjects: map[string][]*Version{}, ids: map[ID][]*Version{}, referrers: map[place][]*Version{},
		levels: map[string]Level{}, modes: map[string]Mode{}, mirrorings: map[string]Mirroring{}, origins: map[place]string{},
		identified: map[identity][]ID{}, identities: map[ID]identity{}, unidentified: map[ID]bool{},
	}
}

func (r *Registry) search(p place) (int, bool) {
	return slices.BinarySearchFunc(r.subjects[p.subject], p.number, func(v *Version, n Number) int { return cmp.Compare(v.Number, n) })
}

// at returns the version at a place, deleted or not; nil if there is none.
func (r *Registry) at(p place) *Version {
	if i, ok := r.search(p); ok {
		return r.subjects[p.subject][i]
	}
	return nil
}

func (r *Registry) put(v *Version) {
	r.remove(v.place())
	i, _ := r.search(v.place())
	r.subjects[v.Subject] = slices.Insert(r.subjects[v.Subject], i, v)
	if r.ids[v.ID] == nil {
		r.unidentified[v.ID] = true
	}
	r.ids[v.ID] = append(r.ids[v.ID], v)
	for _, ref := range v.References {
		if !slices.Contains(r.referrers[ref.place()], v) {
			r.referrers[ref.place()] = append(r.referrers[ref.place()], v)
		}
	}
	r.highest = max(r.highest, v.ID)
	r.count++
	r.bytes += v.size()
}

func (r *Registry) remove(p place) {
	v := r.at(p)
	if v == nil {
		return
	}
	takeOut(r.subjects, v.Subject, v)
	delete(r.origins, p)
	for _, ref := range v.References {
		takeOut(r.referrers, ref.place(), v)
	}
	if takeOut(r.ids, v.ID, v); r.ids[v.ID] == nil {
		takeOut(r.identified, r.identities[v.ID], v.ID)
		delete(r.identities, v.ID)
		delete(r.unidentified, v.ID)
	}
	r.count--
	r.bytes -= v.size()
}

func takeOut[K, V comparable](lists map[K][]V, k K, v V) {
	if i := slices.Index(lists[k], v); i >= 0 {
		lists[k] = slices.Delete(lists[k], i, i+1)
	}
	if len(lists[k]) == 0 {
		delete(lists, k)
	}
}

// clear removes the soft-deleted versions of a subject, or of all subjects.
func (r *Registry) clear(subject string) {
	for _, v := range r.Versions("", OnlyDeleted) {
		if subject == Global || subject == v.Subject {
			r.remove(v.place())
		}
	}
}

func (r *Registry) identityOf(s Schema) identity {
	if l := r.languages[s.language()]; l != nil {
		s.Text = l.Identity(s.Text)
	}
	s.Type = s.language()
	s.References = slices.SortedFunc(slices.Values(s.References), func(a, b Reference) int { return strings.Compare(a.Name, b.Name) })
	text := s.Text // may be any bytes
	s.Text = ""
	return sha256.Sum256(append(encode(s), text...))
}

// idsOf returns the IDs of a schema, lowest first. Only rows from another registry give it several.
func (r *Registry) idsOf(s Schema) []ID {
	for id := range r.unidentified {
		r.identities[id] = r.identityOf(r.ids[id][0].Schema)
		r.identified[r.identities[id]] = append(r.identified[r.identities[id]], id)
	}
	clear(r.unidentified)
	return slices.Sorted(slices.Values(r.identified[r.identityOf(s)]))
}

func byPlace(a, b Version) int {
	return cmp.Or(strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
}
