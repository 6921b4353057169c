package schema

import "slices"

// DeleteVersion returns the rows that soft-delete a version, or permanently delete a soft-deleted one, and the version's number.
// Errors: UnknownSubject, UnknownVersion, VersionSoftDeleted, VersionNotSoftDeleted, StillReferenced, NotPermitted.
func (r *Registry) DeleteVersion(subject string, n Number, forGood bool) (Number, []Row, error) {
	which := AlsoDeleted
	if n == Latest && !forGood {
		which = NotDeleted
	}
	v, err := r.Version(subject, n, which)
	switch {
	case err != nil:
		return 0, nil, err
	case v.Deleted && !forGood:
		return 0, nil, Refuse(VersionSoftDeleted, "version %d of %.200q is soft-deleted; permanent=true deletes it for good", v.Number, subject)
	case !v.Deleted && forGood:
		return 0, nil, Refuse(VersionNotSoftDeleted, "version %d of %.200q is in use; delete it without permanent=true first", v.Number, subject)
	}
	if err := r.deletable([]Version{v}, forGood); err != nil {
		return 0, nil, err
	}
	if forGood {
		return v.Number, r.removal([]Version{v}), nil
	}
	v.Deleted = true
	rows := []Row{versionRow(v)}
	if len(NotDeleted.of(r.subjects[subject])) == 1 {
		rows = append(rows, r.unsetting(subject)...)
	}
	return v.Number, rows, nil
}

// DeleteSubject is DeleteVersion for all versions, and returns the numbers of the versions that it changes. Errors:
// UnknownSubject, SubjectSoftDeleted, SubjectNotSoftDeleted, StillReferenced, NotPermitted.
func (r *Registry) DeleteSubject(subject string, forGood bool) ([]Number, []Row, error) {
	all, err := r.VersionsOf(subject, AlsoDeleted)
	going := NotDeleted.of(r.subjects[subject])
	switch {
	case err != nil:
		return nil, nil, err
	case len(going) == 0 && !forGood:
		return nil, nil, Refuse(SubjectSoftDeleted, "the subject %.200q is soft-deleted; permanent=true deletes it for good", subject)
	case len(going) > 0 && forGood:
		return nil, nil, Refuse(SubjectNotSoftDeleted, "the subject %.200q is in use; delete it without permanent=true first", subject)
	case forGood:
		going = all
	}
	if err := r.deletable(going, forGood); err != nil {
		return nil, nil, err
	}
	var numbers []Number
	var rows []Row
	for _, v := range going {
		// A single DELETE_SUBJECT is not used: each version's own row is complete, in whatever order compaction leaves the rows.
		v.Deleted = true
		numbers, rows = append(numbers, v.Number), append(rows, versionRow(v))
	}
	if forGood {
		rows = r.removal(going)
	}
	return numbers, append(rows, r.unsetting(subject)...), nil
}

// deletable returns an error unless some versions of one subject can be deleted together. A soft-deleted schema still decodes
// records, so it blocks the permanent deletion of its references.
func (r *Registry) deletable(going []Version, forGood bool) error {
	for _, v := range going {
		for _, by := range r.referrers[v.place()] {
			_, goesToo := slices.BinarySearchFunc(going, *by, byPlace)
			if !goesToo && (forGood || !by.Deleted) {
				return Refuse(StillReferenced, "the schema with the id %d refers to version %d of %.200q; delete that first, in the same way",
					by.ID, v.Number, v.Subject) // the caller may lack permission to know its subject
			}
		}
	}
	return r.writable(going[0].Subject)
}

func (r *Registry) removal(going []Version) []Row {
	rows := []Row{highestRow(r.highest)}
	for _, v := range going {
		rows = append(rows, Row{Key: versionKey(&v)})
	}
	return rows
}

// unsetting removes a subject's own settings with its last version.
func (r *Registry) unsetting(subject string) (rows []Row) {
	if r.levels[subject] != "" {
		rows = append(rows, Row{Key: subjectKey(kindLevel, subject)})
	}
	if r.modes[subject] != "" {
		rows = append(rows, Row{Key: subjectKey(kindMode, subject)})
	}
	return rows
}
