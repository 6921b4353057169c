package schema

import (
	"cmp"
	"slices"
	"strings"
)

// Global stands for a subject where a setting is that of all which have none of their own.
const Global = ""

// Level says with which versions of its subject a new one must get along, and how.
type Level string

// The levels. A transitive one holds for all versions that are not deleted, the others for the newest.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD" // the new one reads what the old wrote; the default
	Forward            Level = "FORWARD"  // the old one reads what the new writes
	Full               Level = "FULL"     // both
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

var levels = []Level{None, Backward, Forward, Full, BackwardTransitive, ForwardTransitive, FullTransitive}

// Mode says what may be written.
type Mode string

// The modes.
const (
	ReadWrite        Mode = "READWRITE" // the default
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // as the global one it holds for subjects with a mode of their own too
	Import           Mode = "IMPORT"            // schemas come with their ids, and are not checked against others
)

var modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Level returns the level that holds for a subject.
func (r *Registry) Level(subject string) Level {
	return cmp.Or(r.levels[subject], r.levels[Global], Backward)
}

// OwnLevel is Level where the subject has one of its own. Error: NoOwnLevel.
func (r *Registry) OwnLevel(subject string) (Level, error) {
	if subject != Global && r.levels[subject] == "" {
		return "", Refuse(NoOwnLevel, "the subject %.200q has no level of its own; ask with defaultToGlobal=true", subject)
	}
	return r.Level(subject), nil
}

// SetLevel decides on a level, written in any case. Errors: InvalidLevel, InvalidSubject, NotPermitted.
func (r *Registry) SetLevel(subject string, to Level) (Level, []Row, error) {
	to = Level(strings.ToUpper(string(to)))
	if !slices.Contains(levels, to) {
		return "", nil, Refuse(InvalidLevel, "%.40q is no level of compatibility; they are %v", to, levels)
	}
	if err := cmp.Or(validSetting(r.levels, subject), r.writable(subject)); err != nil {
		return "", nil, err
	}
	return to, []Row{{subjectKey(kindLevel, subject), encode(value{Subject: subject, Level: to})}}, nil
}

// UnsetLevel decides that the global level, or the default, holds again; it returns the one before. Errors: UnknownSubject,
// NotPermitted.
func (r *Registry) UnsetLevel(subject string) (Level, []Row, error) {
	was, err := r.OwnLevel(subject)
	if err != nil {
		return "", nil, Refuse(UnknownSubject, "the subject %.200q has no level of its own", subject)
	}
	if err := r.writable(subject); err != nil {
		return "", nil, err
	}
	return was, []Row{{Key: subjectKey(kindLevel, subject)}}, nil
}

// Mode returns the mode that holds for a subject.
func (r *Registry) Mode(subject string) Mode {
	if r.modes[Global] == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	return cmp.Or(r.modes[subject], r.modes[Global], ReadWrite)
}

// OwnMode is Mode where the subject has one of its own. Error: NoOwnMode.
func (r *Registry) OwnMode(subject string) (Mode, error) {
	if subject != Global && r.modes[subject] == "" {
		return "", Refuse(NoOwnMode, "the subject %.200q has no mode of its own; ask with defaultToGlobal=true", subject)
	}
	return r.Mode(subject), nil
}

// SetMode decides on a mode, written in any case. An import begins only where no schemas are, unless it is forced. Errors:
// InvalidMode, InvalidSubject, NotPermitted.
func (r *Registry) SetMode(subject string, to Mode, force bool) (Mode, []Row, error) {
	to = Mode(strings.ToUpper(string(to)))
	if !slices.Contains(modes, to) {
		return "", nil, Refuse(InvalidMode, "%.40q is no mode; they are %v", to, modes)
	}
	if err := validSetting(r.modes, subject); err != nil {
		return "", nil, err
	}
	if to == Import && r.Mode(subject) != Import && !force {
		if r.known(subject, NotDeleted) == nil || subject == Global && len(r.Subjects("", NotDeleted)) > 0 {
			return "", nil, Refuse(NotPermitted, "there are schemas already, whose ids an import may want; ask with force=true")
		}
	}
	return to, []Row{{subjectKey(kindMode, subject), encode(value{Subject: subject, Mode: to})}}, nil
}

// UnsetMode decides that the global mode, or the default, holds again; it returns the one before. Error: UnknownSubject.
func (r *Registry) UnsetMode(subject string) (Mode, []Row, error) {
	was, err := r.OwnMode(subject)
	if err != nil {
		return "", nil, Refuse(UnknownSubject, "the subject %.200q has no mode of its own", subject)
	}
	return was, []Row{{Key: subjectKey(kindMode, subject)}}, nil
}

func (r *Registry) writable(subject string) error {
	if mode := r.Mode(subject); mode != ReadWrite && mode != Import {
		return Refuse(NotPermitted, "nothing is written in the mode %s; set it to %s", mode, ReadWrite)
	}
	return nil
}

func validSetting[T any](settings map[string]T, subject string) error {
	if _, has := settings[subject]; has || subject == Global {
		return nil
	}
	if len(settings) >= MaxVersions {
		return Refuse(NotPermitted, "%d subjects have this setting of their own, and no more can; take some away", len(settings))
	}
	return validSubject(subject)
}
