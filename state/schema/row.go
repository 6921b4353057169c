package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Row is a record of the registry's log. A nil Value is a tombstone.
type Row struct {
	Key, Value []byte
}

// The kinds of rows.
const (
	kindSchema  = "SCHEMA"
	kindLevel   = "CONFIG"
	kindMode    = "MODE"
	kindDeleted = "DELETE_SUBJECT" // only read, like the next
	kindCleared = "CLEAR_SUBJECT"  // other registries write it when an import begins
	kindNoop    = "NOOP"
)

// key has its fields in the same order as other registries, since compaction compares bytes.
type key struct {
	Kind    string  `json:"keytype"`
	Subject *string `json:"subject"` // nil: all subjects
	Number  Number  `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

// value is the value of all kinds except SCHEMA.
type value struct {
	Subject string `json:"subject,omitempty"`
	Number  Number `json:"version,omitempty"`
	Level   Level  `json:"compatibilityLevel,omitempty"`
	Mode    Mode   `json:"mode,omitempty"`
	Highest ID     `json:"highestId,omitempty"`

	Mirroring *Mirroring `json:"mirroring,omitempty"`
}

// storedVersion is the value of the kind SCHEMA.
type storedVersion struct {
	Version
	Origin string `json:"mirroredFrom,omitempty"` // of the Snapshot that it was copied from
}

func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // of strings and numbers
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

func versionKey(v *Version) []byte { return encode(key{kindSchema, &v.Subject, v.Number, 1}) }

func versionRow(v Version) Row { return copiedRow(v, "") }

func copiedRow(v Version, origin string) Row {
	if v.Type == Avro {
		v.Type = ""
	}
	return Row{versionKey(&v), encode(storedVersion{v, origin})}
}

func subjectKey(kind, subject string) []byte {
	if subject == Global {
		return encode(key{Kind: kind})
	}
	return encode(key{Kind: kind, Subject: &subject})
}

// highestRow preserves the highest ID when that ID's own row is deleted. Other registries ignore it.
func highestRow(id ID) Row {
	return Row{[]byte(`{"keytype":"NOOP","magic":0}`), encode(value{Highest: id})}
}

// Noop returns a row that changes nothing, here or in another registry.
func Noop() Row {
	return Row{[]byte(`{"keytype":"NOOP","subject":"millstream","magic":0}`), []byte("{}")}
}

// Apply applies the next row of the log. It ignores unknown kinds and fields. A malformed row changes nothing, and the error
// names it.
func (r *Registry) Apply(row Row) error {
	var k key
	if err := json.Unmarshal(row.Key, &k); err != nil {
		return fmt.Errorf("read the key %.200q: %w", row.Key, err)
	}
	subject := Global
	if k.Subject != nil {
		subject = *k.Subject
	}
	if k.Kind == kindSchema {
		return r.applyVersion(subject, k.Number, row.Value)
	}
	var v value
	var err error
	if row.Value != nil {
		err = json.Unmarshal(row.Value, &v)
	}
	switch k.Kind {
	case kindNoop:
		r.highest = max(r.highest, v.Highest)
		r.applyMirroring(subject, v.Mirroring)
	case kindLevel, kindMode, kindDeleted, kindCleared:
		if err != nil {
			return fmt.Errorf("read the row %.200q: %w", row.Key, err)
		}
		r.applyToSubject(k.Kind, subject, v, row.Value == nil)
	}
	return nil
}

func (r *Registry) applyVersion(subject string, n Number, encoded []byte) error {
	if encoded == nil {
		r.remove(place{subject, n})
		return nil
	}
	var v storedVersion
	if err := json.Unmarshal(encoded, &v); err != nil {
		return fmt.Errorf("read version %d of %.200q: %w", n, subject, err)
	}
	if v.ID < 0 || n < 1 || subject == Global {
		return fmt.Errorf("read version %d of %.200q: it needs a subject, a version from 1 and an id", n, subject)
	}
	v.Subject, v.Number, v.Type = subject, n, v.language()
	r.put(&v.Version)
	if v.Origin != "" {
		r.origins[v.place()] = v.Origin
	}
	return nil
}

func (r *Registry) applyToSubject(kind, subject string, v value, null bool) {
	switch kind {
	case kindLevel:
		setOrUnset(r.levels, subject, v.Level)
	case kindMode:
		setOrUnset(r.modes, subject, v.Mode)
	case kindDeleted:
		for _, version := range r.subjects[subject] {
			version.Deleted = version.Deleted || version.Number <= v.Number
		}
	case kindCleared:
		if !null {
			r.clear(subject)
		}
	}
}

func setOrUnset[T ~string](settings map[string]T, subject string, to T) {
	if to == "" {
		delete(settings, subject)
	} else {
		settings[subject] = to
	}
}
