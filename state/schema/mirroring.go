package schema

import (
	"maps"
	"slices"
	"strings"
)

// Mirroring records that a mirror copies another registry into this one. Until it is released, only Copy changes anything: the
// other registry may still assign any free ID.
//
// Unstable: it is exported for the node's mirrors.
type Mirroring struct {
	Mirror      string `json:"-"`
	Incarnation uint64 `json:"incarnation"` // tells a mirror from an earlier one of its name
	Origin      string `json:"origin"`      // of the newest Snapshot that was copied
	Position    int64  `json:"position"`
	Stopped     string `json:"stopped,omitempty"` // why a later Snapshot was not copied
	Released    bool   `json:"released,omitempty"`
}

// mirroringPrefix begins the subject of a Mirroring's row. The row is a NOOP, which other registries and release 0.3.0 ignore.
const mirroringPrefix = "millstream.mirror."

func (m Mirroring) row() Row {
	return Row{subjectKey(kindNoop, mirroringPrefix+m.Mirror), encode(value{Mirroring: &m})}
}

func (r *Registry) applyMirroring(subject string, m *Mirroring) {
	switch name, ok := strings.CutPrefix(subject, mirroringPrefix); {
	case !ok:
	case m == nil:
		delete(r.mirrorings, name)
	default:
		m.Mirror = name
		r.mirrorings[name] = *m
	}
}

// Mirrorings returns the mirrors that copy into this registry or have done so, sorted by name.
//
// Unstable: it is exported for the node's mirrors.
func (r *Registry) Mirrorings() (all []Mirroring) {
	for _, name := range slices.Sorted(maps.Keys(r.mirrorings)) {
		all = append(all, r.mirrorings[name])
	}
	return all
}

// Release returns the rows with which a mirror gives up the registry. That incarnation of the mirror cannot lock it again.
//
// Unstable: it is exported for the node's mirrors.
func (r *Registry) Release(mirror string) []Row {
	m, known := r.mirrorings[mirror]
	if !known || m.Released {
		return nil
	}
	m.Released = true
	return []Row{m.row()}
}

// Adopt returns the rows that take the registry from whatever else has written it. A mirror that still runs takes it back.
//
// Unstable: it is exported for the node's registry.
func (r *Registry) Adopt() []Row {
	rows := []Row{Noop()}
	for _, m := range r.Mirrorings() {
		if !m.Released {
			rows = append(rows, Row{Key: m.row().Key})
		}
	}
	return rows
}

// unlocked returns an error while a mirror has the registry.
func (r *Registry) unlocked() error {
	for _, m := range r.Mirrorings() {
		if !m.Released {
			return Refuse(NotPermitted, "this registry is a read-only copy, since the source of the mirror %[1]s still assigns the ids; "+
				"make the change in that cluster's registry, or promote all topics with `millstream mirror promote %[1]s`; "+
				"if that mirror has no topics left, run `millstream schema adopt`", m.Mirror)
		}
	}
	return nil
}

// canonical is a Parsed with spellings that Language.Identity cannot tell to be equal, because that takes the references.
type canonical interface {
	Canonical() string
}

// copiedAs returns the newest version of a subject that a mirror has copied and that means s, or nil. The other registry has
// stored its own spelling of what clients send, and may have accepted a text that cannot be parsed here; parsed is nil then.
func (r *Registry) copiedAs(subject string, s Schema, parsed Parsed, w Which) *Version {
	if len(r.origins) == 0 || len(s.Text) > MaxSchemaBytes {
		return nil
	}
	ids, form := r.idsOf(s), ""
	if c, ok := parsed.(canonical); ok {
		form = c.Canonical()
	}
	for _, v := range slices.Backward(r.subjects[subject]) {
		if !w.has(v) || r.origins[v.place()] == "" {
			continue
		}
		if slices.Contains(ids, v.ID) || form != "" && r.canonicalForm(v, s) == form {
			return v
		}
	}
	return nil
}

// canonicalForm is empty unless v has the type and the references of like.
func (r *Registry) canonicalForm(v *Version, like Schema) string {
	if like.Text = v.Text; r.identityOf(like) != r.identities[v.ID] {
		return ""
	}
	parsed, err := r.Parse(v.Schema)
	if c, ok := parsed.(canonical); ok && err == nil {
		return c.Canonical()
	}
	return ""
}
