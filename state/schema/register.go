package schema

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Register returns a new version of want.Subject and the rows that create it. If the subject already has the schema, it returns
// that version and no rows. want.ID and want.Number must be 0, except in the mode Import. Errors: InvalidSubject, InvalidSchema,
// SchemaTooLarge, Incompatible, NotPermitted.
func (r *Registry) Register(want Version) (Version, []Row, error) {
	if err := validSubject(want.Subject); err != nil {
		return Version{}, nil, err
	}
	s, parsed, err := r.offered(want.Schema)
	var ids []ID
	if err == nil {
		ids = r.idsOf(s)
	}
	wanted := func(v *Version) bool {
		return (want.ID <= 0 || want.ID == v.ID) && (want.Number <= 0 || want.Number == v.Number)
	}
	for _, v := range slices.Backward(r.subjects[want.Subject]) {
		if !v.Deleted && slices.Contains(ids, v.ID) && wanted(v) {
			return *v, nil, nil // even in a read-only mode, since producers register whenever they start
		}
	}
	if v := r.copiedAs(want.Subject, s, parsed, NotDeleted); v != nil && wanted(v) {
		return *v, nil, nil
	}
	if err := cmp.Or(err, r.writable(want.Subject)); err != nil {
		return Version{}, nil, err
	}
	v := Version{Subject: want.Subject, Schema: s}
	if r.Mode(v.Subject) == Import {
		v.ID, v.Number, err = r.imported(want, ids)
	} else {
		v.ID, v.Number, err = r.following(want, ids)
		if err == nil {
			err = r.compatible(v, parsed)
		}
	}
	if err != nil {
		return Version{}, nil, err
	}
	if r.count >= MaxVersions || r.bytes+v.size() > MaxBytes {
		return Version{}, nil, Refuse(NotPermitted, "the registry is full, with %d versions of %d bytes; delete some for good", r.count, r.bytes)
	}
	rows := []Row{versionRow(v)}
	for _, old := range r.subjects[v.Subject] {
		if old.Deleted && old.ID == v.ID && old.Number < v.Number && r.referrers[old.place()] == nil {
			rows = append(rows, Row{Key: versionKey(old)}) // it comes back under the new number
		}
	}
	return v, rows, nil
}

func validSubject(name string) error {
	if name == "" || len(name) > MaxSubjectBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return Refuse(InvalidSubject, "%.200q is no subject: that is text of 1 to %d bytes without control characters", name, MaxSubjectBytes)
	}
	if name == "." || name == ".." || name == "/" {
		return Refuse(InvalidSubject, "%q is no subject: it has a meaning of its own in a path", name)
	}
	if strings.HasPrefix(name, ":.") {
		return Refuse(InvalidSubject, "%.200q names a context, and this registry has none; leave it out", name)
	}
	return nil
}

func (r *Registry) nextNumber(subject string) (Number, error) {
	versions := r.subjects[subject]
	if versions == nil {
		return 1, nil
	}
	if last := versions[len(versions)-1].Number; last < math.MaxInt32 {
		return last + 1, nil
	}
	return 0, Refuse(NotPermitted, "the subject %.200q has the highest version that there is; use another", subject)
}

func (r *Registry) following(want Version, ids []ID) (ID, Number, error) {
	n, err := r.nextNumber(want.Subject)
	switch {
	case err != nil:
		return 0, 0, err
	case want.ID > 0 || want.Number > 0 && want.Number != n:
		return 0, 0, Refuse(NotPermitted, "ids and versions are given by the registry; leave them out, or set the mode to %s", Import)
	case len(ids) > 0:
		return ids[0], n, nil
	case r.highest == math.MaxInt32:
		return 0, 0, Refuse(NotPermitted, "the highest id that there is was given; import the schema with a free one")
	}
	return r.highest + 1, n, nil
}

func (r *Registry) imported(want Version, ids []ID) (ID, Number, error) {
	taken := r.at(want.place())
	switch {
	case want.ID <= 0:
		return 0, 0, Refuse(NotPermitted, "in the mode %s a schema comes with its id; send one, or set the mode to %s", Import, ReadWrite)
	case r.ids[want.ID] != nil && !slices.Contains(ids, want.ID):
		return 0, 0, Refuse(NotPermitted, "the id %d is that of another schema; import into an empty registry", want.ID)
	case taken != nil && taken.ID != want.ID:
		return 0, 0, Refuse(NotPermitted, "version %d of %.200q is another schema; delete it for good first", want.Number, want.Subject)
	case want.Number > 0:
		return want.ID, want.Number, nil
	}
	n, err := r.nextNumber(want.Subject)
	return want.ID, n, err
}

func (r *Registry) compatible(v Version, parsed Parsed) error {
	level := r.Level(v.Subject)
	if found := r.differences(level, v.Type, parsed, r.checkedAgainst(v.Subject)); len(found) > 0 {
		return Refuse(Incompatible, "the schema is not compatible with an earlier one of the subject %.200q at the level %s: %s; "+
			"change the schema, or the level", v.Subject, level, strings.Join(found, "; "))
	}
	return nil
}

func (r *Registry) checkedAgainst(subject string) []Version {
	versions := NotDeleted.of(r.subjects[subject])
	if strings.HasSuffix(string(r.Level(subject)), "_TRANSITIVE") {
		return versions
	}
	return versions[max(0, len(versions)-1):]
}

// Check returns the reasons why s would be incompatible after a version of a subject or, with n = 0, as its next version. It
// returns nothing if s is compatible. Errors: UnknownVersion, InvalidSchema, SchemaTooLarge.
func (r *Registry) Check(subject string, n Number, s Schema) ([]string, error) {
	against := r.checkedAgainst(subject)
	if n != 0 {
		v, err := r.Version(subject, n, NotDeleted)
		switch {
		case err == nil:
			against = []Version{v}
		case n != Latest: // any schema can be the first
			return nil, Refuse(UnknownVersion, "%v", err)
		}
	}
	s, parsed, err := r.offered(s)
	if err != nil {
		return nil, err
	}
	return r.differences(r.Level(subject), s.Type, parsed, against), nil
}

// mostDifferences bounds the reported incompatibilities.
const mostDifferences = 20

// differences returns the incompatibilities with the newest of the versions that has any.
func (r *Registry) differences(level Level, t Type, parsed Parsed, against []Version) (found []string) {
	if level == None {
		return nil
	}
	tell := func(differences []string, format string, n Number) {
		for _, d := range differences[:min(len(differences), mostDifferences)] {
			found = append(found, fmt.Sprintf(format+": %.500s", n, d))
		}
	}
	for _, v := range slices.Backward(against) {
		old, err := r.Parse(v.Schema)
		if err != nil || v.Type != t {
			tell([]string{cmp.Or(err, fmt.Errorf("it is %s, not %s", v.Type, t)).Error()}, "version %d cannot be compared", v.Number)
			break
		}
		if level != Forward && level != ForwardTransitive {
			tell(parsed.Misreads(old), "it cannot read what version %d wrote", v.Number)
		}
		if level != Backward && level != BackwardTransitive {
			tell(old.Misreads(parsed), "version %d cannot read what it writes", v.Number)
		}
		if found != nil {
			break
		}
	}
	return found
}
