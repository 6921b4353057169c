package schema

import (
	"cmp"
	"slices"
	"strings"
)

// Global is the subject for a setting that applies to all subjects without their own.
const Global = ""

// Level is a compatibility level: which versions of its subject a new schema must be compatible with, and in which direction.
type Level string

// The compatibility levels. A transitive level checks all versions that are not deleted, the others only the latest.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD" // the new schema reads data of the old; the default
	Forward            Level = "FORWARD"  // the old schema reads data of the new
	Full               Level = "FULL"     // both
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

var levels = []Level{None, Backward, Forward, Full, BackwardTransitive, ForwardTransitive, FullTransitive}

// Mode controls which writes are allowed.
type Mode string

// The modes.
const (
	ReadWrite        Mode = "READWRITE" // the default
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // as the global mode, it also overrides the subjects' own modes
	Import           Mode = "IMPORT"            // schemas come with their IDs, and are not checked for compatibility
)

var modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Level returns the effective compatibility level of a subject.
func (r *Registry) Level(subject string) Level {
	return cmp.Or(r.levels[subject], r.levels[Global], Backward)
}

// OwnLevel returns the subject's own level, without the global default. Error: NoOwnLevel.
func (r *Registry) OwnLevel(subject string) (Level, error) {
	if subject != Global && r.levels[subject] == "" {
		return "", Refuse(NoOwnLevel, "the subject %.200q has no level of its own; ask with defaultToGlobal=true", subject)
	}
	return r.Level(subject), nil
}

// SetLevel returns the rows that set a level, which is case-insensitive. Errors: InvalidLevel, InvalidSubject, NotPermitted.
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

// UnsetLevel returns the previous level, and the rows that revert to the global level or the default. Errors: UnknownSubject,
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

// Mode returns the effective mode of a subject.
func (r *Registry) Mode(subject string) Mode {
	if r.modes[Global] == ReadOnlyOverride || r.unlocked() != nil {
		return ReadOnlyOverride
	}
	return cmp.Or(r.modes[subject], r.modes[Global], ReadWrite)
}

// OwnMode returns the subject's own mode, without the global default. Error: NoOwnMode.
func (r *Registry) OwnMode(subject string) (Mode, error) {
	if subject != Global && r.modes[subject] == "" {
		return "", Refuse(NoOwnMode, "the subject %.200q has no mode of its own; ask with defaultToGlobal=true", subject)
	}
	return r.Mode(subject), nil
}

// SetMode returns the rows that set a mode, which is case-insensitive. Unless it is forced, the mode Import requires that there
// are no schemas. Errors: InvalidMode, InvalidSubject, NotPermitted.
func (r *Registry) SetMode(subject string, to Mode, force bool) (Mode, []Row, error) {
	to = Mode(strings.ToUpper(string(to)))
	if !slices.Contains(modes, to) {
		return "", nil, Refuse(InvalidMode, "%.40q is no mode; they are %v", to, modes)
	}
	if err := cmp.Or(validSetting(r.modes, subject), r.unlocked()); err != nil {
		return "", nil, err
	}
	if to == Import && r.Mode(subject) != Import && !force {
		if r.known(subject, NotDeleted) == nil || subject == Global && len(r.Subjects("", NotDeleted)) > 0 {
			return "", nil, Refuse(NotPermitted, "there are schemas already, whose ids an import may want; ask with force=true")
		}
	}
	return to, []Row{{subjectKey(kindMode, subject), encode(value{Subject: subject, Mode: to})}}, nil
}

// UnsetMode returns the previous mode, and the rows that revert to the global mode or the default. Error: UnknownSubject.
func (r *Registry) UnsetMode(subject string) (Mode, []Row, error) {
	was, err := r.OwnMode(subject)
	if err != nil {
		return "", nil, Refuse(UnknownSubject, "the subject %.200q has no mode of its own", subject)
	}
	return was, []Row{{Key: subjectKey(kindMode, subject)}}, nil
}

func (r *Registry) writable(subject string) error {
	if err := r.unlocked(); err != nil {
		return err
	}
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
