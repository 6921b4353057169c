package dbtype

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// Class is a family of types. Its text is stored.
type Class string

// The classes. Their values are VARCHARs, unless a comment names another kind.
const (
	Text       Class = ""           // only its Collation matters
	Char       Class = "char"       // trailing spaces do not count
	CIText     Class = "citext"     // compared in lower case
	Enum       Class = "enum"       // ordered by Labels
	MySQLEnum  Class = "mysql_enum" // sorted by Labels, but compared as text
	Money      Class = "money"
	Inet       Class = "inet"
	CIDR       Class = "cidr"
	UUID       Class = "uuid"        // in any spelling
	Real       Class = "real"        // a DOUBLE that stands for the nearest float32
	MySQLFloat Class = "mysql_float" // a Real with the arithmetic of a DOUBLE
	MySQLYear  Class = "mysql_year"  // an INT whose database reads the constant 20 as 2020
	Interval   Class = "interval"    // an INTERVAL that records hold in ISO 8601
	JSON       Class = "json"        // a JSON whose null is null in records too

	Unordered    Class = "unordered"    // any kind: its order is unknown
	Incomparable Class = "incomparable" // any kind: so is its equality
	Opaque       Class = "opaque"       // any kind: so are its functions

	Collate Class = "collate" // only as the type of a cast, which then changes nothing but the Collation
)

// Rules describes a type of a database. It is immutable, and its JSON is stored. All methods accept nil, which means no rules.
type Rules struct {
	Class  Class    `json:"class,omitempty"`
	Name   string   `json:"name,omitempty"`   // in the database, if row.Type.Postgres does not have it
	Length int      `json:"length,omitempty"` // of a Char; 0: any
	Labels []string `json:"labels,omitempty"`
	// Collation also applies to the text that is computed from a value.
	Collation Collation `json:"collation,omitzero"`
	// Composite marks an Opaque row, for which PostgreSQL's IS NULL tests the fields.
	Composite bool `json:"composite,omitempty"`
}

// Named returns the rules of a PostgreSQL type that cannot do without them, or nil.
func Named(name string) *Rules {
	if r := (&Rules{Class: Class(name)}); r.Is(CIText, Money, Inet, CIDR) {
		return r
	}
	return nil
}

// Copy returns rules that may be changed.
func (r *Rules) Copy() *Rules {
	if r == nil {
		return &Rules{}
	}
	return new(*r)
}

// Is reports whether there are rules, and they have one of the classes.
func (r *Rules) Is(classes ...Class) bool { return r != nil && slices.Contains(classes, r.Class) }

// IsReal reports whether a DOUBLE has to be rounded to a float32 before it is used.
func (r *Rules) IsReal() bool { return r != nil && (r.Class == Real || r.Class == MySQLFloat) }

// Equal reports whether all fields are equal.
func (r *Rules) Equal(o *Rules) bool {
	if r == o || r == nil || o == nil {
		return r == o
	}
	return r.Class == o.Class && r.Name == o.Name && r.Length == o.Length && r.Collation == o.Collation && r.Composite == o.Composite &&
		slices.Equal(r.Labels, o.Labels)
}

// Unlimited returns the rules without a length.
func (r *Rules) Unlimited() *Rules {
	if r != nil && r.Length > 0 {
		r = r.Copy()
		r.Length = 0
	}
	return r
}

// collated reports whether the Collation decides the equality of values.
func (r *Rules) collated() bool { return r.Is(Text, Char, MySQLEnum, Unordered) }

// Respells reports whether equal values may print differently.
func (r *Rules) Respells() bool {
	return r.Is(CIText) || r.Is(Char) && r.Length == 0 || r.collated() && (r.Collation.Fold != NoFold || r.Collation.PadSpace)
}

// Folds reports whether equal values may be held differently.
func (r *Rules) Folds() bool {
	return r.Respells() || r.Is(Char, Money, Inet, CIDR, UUID, Real, MySQLFloat)
}

// Keyed reports whether equality or order differ from those of the kind.
func (r *Rules) Keyed() bool { return r != nil && (r.Folds() || r.Is(Enum, MySQLEnum)) }

// SameKeys reports whether the values of two types can be compared by their own keys, without a conversion.
func (r *Rules) SameKeys(o *Rules) bool {
	if !r.Keyed() || !o.Keyed() {
		return r.Keyed() == o.Keyed()
	}
	a, b := r.Collation, o.Collation
	return r.Class == o.Class && slices.Equal(r.Labels, o.Labels) && a.Fold == b.Fold && a.PadSpace == b.PadSpace &&
		(r.Class != CIText || a.ASCIICase == b.ASCIICase)
}

// Canonical returns the same text for all equal values. That text is equal to them too.
func (r *Rules) Canonical(s string) string {
	switch {
	case r.Is(Char):
		return strings.TrimRight(s, " ")
	case r.Is(CIText):
		return r.Collation.Lower(s)
	case r.collated():
		return r.Collation.canonical(s)
	}
	return r.Printed(s)
}

// unknownKey begins the key of a text that is no value of its type. Such texts sort last.
const unknownKey = "\xff"

// Key returns bytes that are ordered as the database sorts the values.
func (r *Rules) Key(s string) string {
	if r == nil {
		return s
	}
	switch r.Class {
	case Enum, MySQLEnum:
		if number, ok := r.Number(s); ok {
			return string(binary.BigEndian.AppendUint32(nil, uint32(number)))
		}
	case Money:
		if cents, err := ParseMoney(s); err == nil {
			return string(binary.BigEndian.AppendUint64([]byte{0}, uint64(cents)^1<<63))
		}
	case Inet, CIDR:
		if p, err := ParseAddress(s, r.Class); err == nil {
			return addressKey(p)
		}
	case Text, Unordered:
		return r.Collation.key(s)
	default:
		return r.Canonical(s)
	}
	return unknownKey + r.Canonical(s)
}

// Number returns the position of a label, from 1. MySQL stores an invalid label as the empty text, with the number 0.
func (r *Rules) Number(label string) (number int, known bool) {
	if r == nil {
		return 0, false
	}
	if i := slices.Index(r.Labels, label); i >= 0 || r.Class != MySQLEnum {
		return i + 1, i >= 0
	}
	label = r.Canonical(label)
	i := slices.IndexFunc(r.Labels, func(other string) bool { return r.Canonical(other) == label })
	return i + 1, i >= 0 || label == ""
}

// HasTwoOrders reports whether the labels of a MySQLEnum are not in the order of their text.
func (r *Rules) HasTwoOrders() bool {
	byText := func(a, b string) int { return strings.Compare(r.Collation.key(a), r.Collation.key(b)) }
	return r.Is(MySQLEnum) && !slices.IsSortedFunc(r.Labels, byText)
}

var errLabel = sqlstate.Define("22P02", "it is no label of the enum")

// Parse checks a literal or a parameter, and returns its usual spelling.
func (r *Rules) Parse(s string) (string, error) {
	switch {
	case r.Is(Enum) && !slices.Contains(r.Labels, s):
		return "", errLabel
	case r.Is(Money):
		cents, err := ParseMoney(s)
		return FormatMoney(cents), err
	case r.Is(Inet, CIDR):
		p, err := ParseAddress(s, r.Class)
		return FormatAddress(p, r.Class), err
	}
	return s, nil
}

// Printed returns a value as its database prints it. A text that is no value of the type stays as it is.
func (r *Rules) Printed(s string) string {
	switch {
	case r == nil:
	case r.Class == Char:
		return s + strings.Repeat(" ", max(0, r.Length-utf8.RuneCountInString(s)))
	case r.Class == UUID:
		return printedUUID(s)
	case r.Is(Money, Inet, CIDR):
		if usual, err := r.Parse(s); err == nil {
			return usual
		}
	}
	return s
}

func printedUUID(s string) string {
	if len(s) == 36 && s[8] == '-' && s[13] == '-' && s[18] == '-' && s[23] == '-' {
		return lowerASCII(s)
	}
	h := lowerASCII(strings.ReplaceAll(strings.Trim(s, "{}"), "-", ""))
	if len(h) != 32 || strings.Trim(h, "0123456789abcdef") != "" {
		return s
	}
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// NullJSON is the null of a JSON with rules, in a JSON record. To any other reader it is a plain null. No string has a raw tab.
const NullJSON = "null\t "
